/** Writes of objects, through S3 and Swift alike. */
import { createHmac } from 'node:crypto';
import { dayMs } from '../../../../proto/units.ts';
import { type Area, inApi, newEntries, on } from '../action.ts';
import { clockOf } from '../routes.ts';
import { accountOf, currentOf, objectsIn, prefixed, tagsIn } from './buckets.ts';
import { checkListing } from './listings.ts';
import { bucketOf, digest, object } from './object-model.ts';
import { checkObjectReads } from './object-reads.ts';

const isShut = ({ openness }) => !openness.s3 && !openness.swift;

/** In a row, in a row's body, or in chunks. */
const newData = ({ name, random }) => name().padEnd(random.pick([20, 20, 5_000, 70_000]), '.');
/** What a write says of an object, and its headers in the API that has this prefix. */
const newFacts = (turn, prefix: string) => {
  const facts = { metadata: newEntries(turn), type: `text/${turn.name()}`, language: turn.name() };
  const headers = {
    ...prefixed(prefix, facts.metadata),
    'content-type': facts.type,
    'content-language': facts.language,
  };
  return [facts, headers];
};
const hasQuota = ({ swift }) => swift.metadata['quota-count'];
const isLocked = (version) => version?.isHeld || version?.mode;

/** The effect of a write, or without `version` of a deletion. */
const writing =
  ({ model }, doc, version?) =>
  (_json, { headers }) => {
    const { versioning } = bucketOf(model, doc);
    const id =
      versioning === 'Enabled' ? (headers['x-amz-version-id'] ?? headers['x-object-version-id']) : 'null';
    const older = doc.$versions.filter((each) => each.id !== 'null' || id !== 'null');
    doc.$versions = version || versioning ? [{ ...version, id }, ...older] : [];
  };
const write = (turn, doc, version, plan) => {
  const bucket = bucketOf(turn.model, doc);
  const isFull = hasQuota(bucket) && bucket.count > 0;
  return (
    doc.$versions.length < 4 && {
      ...plan,
      refused: plan.refused || (isFull && !currentOf(doc)),
      may: isFull ? /quota/i : undefined,
      effect(...answer) {
        writing(turn, doc, version)(...answer);
        plan.effect?.();
      },
    }
  );
};
const swiftIds = ({ $project, $path }) => [accountOf($project), ...$path];
const onCurrent = (plan, more?) =>
  on(
    'object',
    (turn, doc) => {
      const { sets, ...made } = plan(turn, currentOf(doc) ?? {}, bucketOf(turn.model, doc), doc);
      return {
        ...made,
        refused: !currentOf(doc) || made.refused,
        effect: () => Object.assign(currentOf(doc), sets),
      };
    },
    more,
  );
const withUpload = (plan, more?) =>
  on(
    'object',
    (turn, doc) => {
      const made = doc.upload && plan(turn, doc);
      return made && { ...made, query: [`uploadId=${doc.upload}`, made.query].filter(Boolean).join('&') };
    },
    more,
  );

const put = (turn, doc) => {
  const [[facts, headers], data] = [newFacts(turn, 'x-amz-meta-'), newData(turn)];
  const way = turn.random.int(6);
  if (way > 3) return write(turn, doc, { data, ...facts }, { body: data, headers });
  if (way === 3) {
    const [current, isRight] = [currentOf(doc), turn.flag()];
    if (current?.isMultipart) return undefined;
    const tag = turn.name();
    const more = {
      'if-match': `"${isRight && current ? digest(current.data) : digest('')}"`,
      'x-amz-tagging': `k=${tag}`,
    };
    return write(
      turn,
      doc,
      { data, ...facts, tag },
      { body: data, headers: { ...headers, ...more }, refused: !isRight || !current },
    );
  }
  if (way === 1)
    return write(
      turn,
      doc,
      { data, ...facts },
      { body: data, headers: { ...headers, 'if-none-match': '*' }, refused: currentOf(doc) },
    );
  const source = turn.pick('object', (each) => each !== doc && currentOf(each) && isShut(each));
  const older = turn.flag() && source.$versions.findLast((each) => each.id && each.data);
  const [from, isReplacing, tag] = [older || currentOf(source), turn.flag(), turn.flag() && turn.name()];
  const copy = {
    data: from.data,
    tag: tag || from.tag,
    ...(isReplacing ? facts : { metadata: from.metadata, type: from.type, language: from.language }),
    isMultipart: from.isMultipart,
  };
  return write(turn, doc, copy, {
    headers: {
      ...headers,
      ...(tag && { 'x-amz-tagging-directive': 'REPLACE', 'x-amz-tagging': `k=${tag}` }),
      'x-amz-copy-source': older ? `${source.id}?versionId=${older.id}` : source.id,
      'x-amz-metadata-directive': isReplacing ? 'REPLACE' : 'COPY',
    },
  });
};

const remove = (turn, doc) => {
  const version = doc.$versions.length > 0 && turn.random.chance(0.7) && turn.random.pick(doc.$versions);
  if (!version?.id) return doc.$versions.length < 4 && { effect: writing(turn, doc) };
  const bypasses = isLocked(version) && turn.flag();
  return {
    query: `versionId=${version.id}`,
    headers: bypasses ? { 'x-amz-bypass-governance-retention': 'true' } : {},
    refused: bypasses ? version.isHeld || version.mode === 'COMPLIANCE' : isLocked(version),
    effect: () => Object.assign(doc, { $versions: doc.$versions.filter((each) => each !== version) }),
  };
};

/** The fields of a form, and then the file `f`. */
export const formOf = (fields: object, data: string) => {
  const parts = Object.entries({ ...fields, 'file"; filename="f': data }).map(
    ([name, value]) => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`,
  );
  return {
    headers: { 'content-type': 'multipart/form-data; boundary=b' },
    body: `${parts.join('')}--b--\r\n`,
  };
};

/** A browser's form, which carries its own signature. */
const postForm = (turn, bucket) => {
  const { access, secret } = turn.tenant.caller.key;
  const [doc, data] = [turn.random.pick(objectsIn(turn.model, bucket)), newData(turn)];
  const [, key] = doc.$path;
  const policy = btoa(
    JSON.stringify({ expiration: '2100-01-01T00:00:00Z', conditions: [{ bucket: bucket.id }, { key }] }),
  );
  const fields = {
    key,
    AWSAccessKeyId: access,
    policy,
    signature: createHmac('sha1', secret).update(policy).digest('base64'),
  };
  return write(turn, doc, { data, metadata: {} }, { by: {}, ...formOf(fields, data) });
};

const s3Actions = {
  'POST:bucket': on(
    'bucket',
    (turn, bucket) => objectsIn(turn.model, bucket).length > 0 && postForm(turn, bucket),
    { weight: 0.5 },
  ),
  'PUT:object': on('object', put, { weight: 2 }),
  'DELETE:object': on('object', remove, { weight: 3 }),
  'POST:bucket?delete': on('bucket', (turn, bucket) => {
    const objects = objectsIn(turn.model, bucket);
    const entries = objects.flatMap((doc) =>
      doc.$versions.map(
        ({ id }) => `<Object><Key>${doc.$path[1]}</Key><VersionId>${id}</VersionId></Object>`,
      ),
    );
    return (
      entries.length > 0 &&
      !turn.alien && {
        by: turn.tenant.caller,
        body: `<Delete>${entries.join('')}</Delete>`,
        effect: () => objects.map((doc) => Object.assign(doc, { $versions: doc.$versions.filter(isLocked) })),
      }
    );
  }),
  'PUT:object?acl': onCurrent(({ flag }) => {
    const isPublic = flag();
    return { headers: { 'x-amz-acl': isPublic ? 'public-read' : 'private' }, sets: { isPublic } };
  }),
  'PUT:object?tagging': onCurrent(({ name }) => {
    const tag = name();
    return {
      body: `<Tagging><TagSet><Tag><Key>k</Key><Value>${tag}</Value></Tag></TagSet></Tagging>`,
      sets: { tag },
    };
  }),
  'DELETE:object?tagging': onCurrent(() => ({ sets: { tag: undefined } })),
  'PUT:object?legal-hold': onCurrent((_turn, { isHeld }, bucket) => ({
    body: `<LegalHold><Status>${isHeld ? 'OFF' : 'ON'}</Status></LegalHold>`,
    refused: !bucket['object-lock'],
    sets: { isHeld: !isHeld },
  })),
  'PUT:object?retention': onCurrent(({ cloud, flag, random }, { mode: old }, bucket) => {
    const isShorter = old && flag();
    const mode = (old === 'GOVERNANCE' && old) || random.pick(['COMPLIANCE', 'GOVERNANCE']);
    const until = new Date(clockOf(cloud) + (isShorter ? dayMs : 2 * dayMs)).toISOString();
    return {
      body: `<Retention><Mode>${mode}</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`,
      refused: !bucket['object-lock'] || isShorter || (old && mode !== old),
      sets: { mode },
    };
  }),
  'POST:object?uploads': on('object', (turn, doc) => {
    const [facts, headers] = newFacts(turn, 'x-amz-meta-');
    return (
      !doc.upload && {
        headers,
        may: /quota/i,
        effect: (_json, { text }) =>
          Object.assign(doc, { upload: tagsIn(text, 'UploadId')[0], $upload: facts }),
      }
    );
  }),
  'PUT:object?uploadId': withUpload(
    (turn, doc) => {
      const source = turn.flag() && turn.pick('object', (each) => currentOf(each) && isShut(each));
      const data = source ? currentOf(source).data.slice(1, 19) : newData(turn);
      return {
        query: 'partNumber=1',
        ...(source
          ? { headers: { 'x-amz-copy-source': source.id, 'x-amz-copy-source-range': 'bytes=1-18' } }
          : { body: data }),
        refused: source && currentOf(source).data.length < 19,
        may: /quota/i,
        effect: () => Object.assign(doc.$upload, { data }),
      };
    },
    { weight: 2 },
  ),
  'POST:object?uploadId': withUpload(
    (turn, doc) =>
      !hasQuota(bucketOf(turn.model, doc)) &&
      write(
        turn,
        doc,
        { ...doc.$upload, isMultipart: true },
        {
          body: `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"${digest(doc.$upload.data ?? '')}"</ETag></Part></CompleteMultipartUpload>`,
          refused: !doc.$upload.data,
          effect: () => Object.assign(doc, { upload: null }),
        },
      ),
    { weight: 2 },
  ),
  'DELETE:object?uploadId': withUpload(
    (_turn, doc) => ({ effect: () => Object.assign(doc, { upload: null }) }),
    { weight: 0.5 },
  ),
};

const swiftActions = {
  putObject: on('object', (turn, doc) => {
    const [[facts, told], data] = [newFacts(turn, 'x-object-meta-'), newData(turn)];
    const [isWrong, mustBeNew] = [0.15, 0.2].map((share) => !turn.isPreparing && turn.random.chance(share));
    const headers = {
      ...told,
      etag: digest(isWrong ? '' : data),
      ...(mustBeNew && { 'if-none-match': '*' }),
    };
    const refused = isWrong || (mustBeNew && currentOf(doc));
    return write(turn, doc, { data, ...facts }, { ids: swiftIds(doc), body: data, headers, refused });
  }),
  copyObject: on('object', (turn, doc) => {
    const source = turn.pick('object', (each) => each !== doc && isShut(each));
    const [from, entries, isFresh] = [currentOf(source), newEntries(turn), turn.random.chance(0.3)];
    const headers = {
      destination: doc.id,
      'x-fresh-metadata': String(isFresh),
      'destination-account': accountOf(doc.$project),
      ...prefixed('x-object-meta-', entries),
    };
    return write(
      turn,
      doc,
      {
        data: from?.data,
        tag: from?.tag,
        type: from?.type,
        language: isFresh ? undefined : from?.language,
        isMultipart: from?.isMultipart,
        metadata: { ...(!isFresh && from?.metadata), ...entries },
      },
      { ids: swiftIds(source), headers, refused: !from },
    );
  }),
  // A locked version may only gain metadata. Each of these values is new, so it replaces what was there.
  updateObject: onCurrent((turn, current, _bucket, doc) => {
    const [sets, headers] = newFacts(turn, 'x-object-meta-');
    if (turn.flag()) return { ids: swiftIds(doc), headers, sets, refused: isLocked(current) };
    const { metadata } = sets;
    return {
      ids: swiftIds(doc),
      headers: prefixed('x-object-meta-', metadata),
      sets: { metadata, language: undefined },
      refused: isLocked(current) && (current.language || Object.keys(current.metadata ?? {}).length > 0),
    };
  }),
  deleteObject: on(
    'object',
    (turn, doc) =>
      currentOf(doc) &&
      doc.$versions.length < 4 &&
      bucketOf(turn.model, doc).versioning !== 'Suspended' && {
        ids: swiftIds(doc),
        effect: writing(turn, doc),
      },
  ),
};

export const objects: Area = {
  kinds: { object },
  async probe(turn) {
    await checkListing(turn);
    await checkObjectReads(turn);
  },
  actions: { ...inApi('s3 ', s3Actions), ...inApi('object ', swiftActions) },
};
