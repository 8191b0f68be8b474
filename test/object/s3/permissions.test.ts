/** Withholds each permission in turn, and tries every way to its effect. With the permission each way must work. */
import { hash } from 'node:crypto';
import test from 'ava';
import { operations } from '../../../agent/object/s3/operations.ts';
import { xmlOf } from '../outline.ts';
import { archiveOf } from '../swift/trial.ts';
import { openRig } from './permissions/rig.ts';
import { extras, plain, swiftWays, ways } from './permissions/ways.ts';
import { text } from './serve.ts';

const filled = (way, { bucket, version, plainVersion, upload }) => {
  const names = { $B: bucket, $V: version, $P: plainVersion, $U: upload };
  const request = JSON.parse(JSON.stringify(way).replaceAll(/\$[BVPU]/g, (name) => names[name]));
  if (way.operation === 'DeleteObjects')
    request.headers = { ...request.headers, 'content-md5': hash('md5', request.body, 'base64') };
  return request;
};

/** On Amazon's type of resource alone, so that a check on the other one goes unhindered. */
const resourceOf = (action, bucket) =>
  `arn:aws:s3:::${bucket}${/^s3:(\w+?Object(?!Lock)|Bypass|Abort|ListMultipartUploadParts)/.test(action) ? '/*' : ''}`;
const denial = (Action, bucket, more = {}) => ({
  Effect: 'Deny',
  Action,
  Resource: resourceOf(Action, bucket),
  ...more,
});
/** Of a call that shoal does not have. */
const unrelated = 's3:RestoreObject';

/** Each withholds one action and sends the request. */
const channels = {
  async 'the owner under a denial'(rig, action, bucket, request) {
    await rig.policy(bucket, denial(action, bucket));
    return rig.signed(request);
  },
  async 'a presigned URL'(rig, action, bucket, request) {
    await rig.policy(bucket, denial(action, bucket));
    return rig.signed(request, { isUrl: true });
  },
  async 'an outsider who may do all else'(rig, action, bucket, { method, path, headers, body }) {
    await rig.policy(bucket, { Effect: 'Allow', NotAction: action });
    return rig.call(method, path, { token: 'member:p2', headers, body });
  },
  async 'a temporary key that may do all else'(rig, action, bucket, request) {
    await rig.policy(bucket, { Effect: 'Allow', Action: '*' });
    return rig.signed(request, {
      key: await rig.assume({ Effect: 'Allow', NotAction: action, Resource: '*' }),
    });
  },
};

/** No bucket's policy covers the first two. An owner can always repair a policy, and only an owner sets a log. */
const applies = (channel, { operation }) => {
  if (operation === 'ListBuckets' || operation === 'CreateBucket') return channel.includes('temporary');
  if (operation.endsWith('BucketPolicy')) return channel.includes('all else');
  return !(operation === 'PutBucketLogging' && channel.includes('outsider'));
};

/** Batches report their refusals in the body. 404 is what a caller who may look gets for what is not there. */
const isDone = ({ shows }, { status, headers, text }) =>
  shows
    ? headers.has(shows)
    : (status < 300 || status === 404) && !/AccessDenied|40[13] (Forb|Unauth)/.test(text);

const tryBoth = async (t, rig, way, label, attempt) => {
  const names = await rig.fresh(way);
  const request = filled(way, names);
  for (const step of [request.first ?? []].flat()) {
    const { status, headers } = await rig.send(step);
    t.true(status < 300, `${label} cannot be prepared: ${status}`);
    request.path = request.path.replace('$F', headers.get('x-amz-version-id'));
  }
  const changes = () =>
    rig.journal.events.filter(({ action }) => !/^(container\.policy|s3\.|sts\.)/.test(action)).length;
  const before = changes();
  const refused = await attempt(way.action, names.bucket, request);
  t.false(isDone(way, refused), `${label} goes through without ${way.action}`);
  t.is(changes(), before, `${label} changes something without ${way.action}`);
  const allowed = await attempt(unrelated, names.bucket, request);
  t.true(isDone(way, allowed), `${label} fails with ${way.action}: ${allowed.status} ${allowed.text}`);
};

const labelOf = ({ method, path, headers = {}, by = '' }) =>
  `${method} ${path} ${Object.keys(headers)} ${by}`;

test('each permission that an operation declares has a way here, and no other has', (t) => {
  const declared = Object.entries(operations).flatMap(([name, { needs }]) =>
    needs.flatMap(({ action, versionAction }) =>
      [action, versionAction ?? action].map((one) => `${name} ${one}`),
    ),
  );
  const tried = [
    ...ways.map(({ operation, action }) => `${operation} ${action}`),
    ...extras.map(({ action }) => `PostObject s3:${action}`),
  ];
  t.deepEqual([...new Set(tried)].sort(), [...new Set(declared)].sort());
});

for (const [channel, send] of Object.entries(channels))
  test(`no way through S3 is open to ${channel}`, async (t) => {
    const rig = await openRig(t);
    for (const way of ways.filter((one) => applies(channel, one)))
      await tryBoth(t, rig, way, labelOf(way), (...asked) => send(rig, ...asked));
  });

test('the version null evades no denial in a bucket that never had versioning', async (t) => {
  const rig = await openRig(t);
  const attempts = [
    ...ways.map((way) => ({ way, send: (request) => rig.signed(request) })),
    ...swiftWays.map((way) => ({
      way,
      send: ({ method, path, headers }) => rig.swift(method, path, headers),
    })),
  ].filter(
    ({ way }) =>
      /ObjectVersion/.test(way.action) &&
      /\$[VP]/.test(JSON.stringify(way)) &&
      !(way.operation === 'Swift' && way.method === 'PUT'),
  );
  for (const { way, send } of attempts) {
    const { bucket } = await rig.fresh({ isEmpty: true });
    for (const key of ['a', 'plain'])
      await rig.call('PUT', `/${bucket}/${key}`, { body: 'hello', headers: { 'x-amz-tagging': 'k=v' } });
    const upload = text((await rig.call('POST', `/${bucket}/a?uploads`)).xml, 'UploadId');
    const request = filled(way, { bucket, version: 'null', plainVersion: 'null', upload });
    for (const action of [way.action, way.action.replace('Version', ''), unrelated]) {
      await rig.policy(bucket, denial(action, bucket));
      t.is(isDone(way, await send(request)), action === unrelated, `${labelOf(way)} without ${action}`);
    }
  }
});

test('the version null evades no denial of a temporary key', async (t) => {
  const { assume, signed } = await openRig(t);
  const key = await assume({ Effect: 'Allow', NotAction: 's3:GetObject', Resource: '*' });
  t.is((await signed({ method: 'GET', path: '/open/plain?versionId=null' }, { key })).status, 403);
});

/** All that an ACL gives another project on what the owner has stored. */
const listing = [
  'HeadBucket',
  'GetBucketLocation',
  'ListObjects',
  'ListObjectsV2',
  'ListMultipartUploads',
  'ListParts',
  'GetObjectLockConfiguration',
  ...`AccelerateConfiguration LifecycleConfiguration Logging NotificationConfiguration Replication RequestPayment Tagging
    Versioning Website`
    .split(/\s+/)
    .map((name) => `GetBucket${name}`),
];
const writing = ['DeleteObject', 'UploadPart', 'AbortMultipartUpload'];
const reading = [
  'GetObject',
  'HeadObject',
  'GetObjectAttributes',
  'GetObjectTagging',
  'GetObjectRetention',
  'GetObjectLegalHold',
];
const acls = {
  'a container ACL': {
    set: (rig, bucket) =>
      rig.swift('POST', `/${bucket}`, { 'x-container-read': '.r:*,.rlistings', 'x-container-write': 'p2:*' }),
    opens: [...listing, ...writing, ...reading],
  },
  'a bucket ACL': {
    set: (rig, bucket) =>
      rig.call('PUT', `/${bucket}?acl`, {
        headers: { 'x-amz-grant-read': 'id=p2', 'x-amz-grant-write': 'id=p2' },
      }),
    opens: [...listing, ...writing, 'ListObjectVersions'],
  },
};

for (const [name, { set, opens }] of Object.entries(acls))
  test(`${name} opens no version of an object, and changes no tags`, async (t) => {
    const rig = await openRig(t);
    const opened = new Set();
    const naming = ways.filter((way) => /\$[VP]/.test(JSON.stringify(way)));
    for (const way of [...plain, ...naming]) {
      const names = await rig.fresh(way);
      await set(rig, names.bucket);
      const { method, path, headers, body } = filled(way, names);
      const answer = await rig.call(method, path, { token: 'member:p2', headers, body });
      if (isDone(way, answer)) opened.add(plain.includes(way) ? way.operation : labelOf(way));
    }
    t.deepEqual([...opened].sort(), opens.toSorted());
  });

test("an object's own ACL opens that version", async (t) => {
  const { call, fresh } = await openRig(t);
  const { bucket, version } = await fresh();
  await call('PUT', `/${bucket}/a?acl`, { headers: { 'x-amz-acl': 'public-read' } });
  await call('DELETE', `/${bucket}/a`);
  t.is((await call('GET', `/${bucket}/a?versionId=${version}`, { token: null })).text, 'hello');
});

test('whoever began an upload may list and abort it, unless that is denied', async (t) => {
  const { call, fresh, policy } = await openRig(t);
  const { bucket, upload: owners } = await fresh();
  const allowed = { Effect: 'Allow', Action: 's3:PutObject' };
  await policy(bucket, allowed);
  const begin = async (token) =>
    text((await call('POST', `/${bucket}/a?uploads`, { token })).xml, 'UploadId');
  const statuses = async (upload, token = 'member:p2') => [
    (await call('GET', `/${bucket}/a?uploadId=${upload}`, { token })).status,
    (await call('DELETE', `/${bucket}/a?uploadId=${upload}`, { token })).status,
  ];
  t.deepEqual(await statuses(owners), [403, 403]);
  t.deepEqual(await statuses(await begin(null), null), [403, 403]);
  t.deepEqual(await statuses(await begin('member:p2')), [200, 204]);
  await policy(
    bucket,
    allowed,
    denial('s3:AbortMultipartUpload', bucket),
    denial('s3:ListMultipartUploadParts', bucket),
  );
  t.deepEqual(await statuses(await begin('member:p2')), [403, 403]);
});

test('no form sets what its signer is denied, or what the public is not allowed', async (t) => {
  const rig = await openRig(t);
  for (const { action, headers } of extras) {
    const { 'x-amz-acl': acl, 'x-amz-tagging': tags, ...rest } = headers;
    const tagging = xmlOf('Tagging(TagSet(Tag(Key=k Value=v)))');
    const fields = { key: 'new', ...rest, ...(acl && { acl }), ...(tags && { tagging }) };
    for (const isSigned of [true, false])
      await tryBoth(
        t,
        rig,
        { action: `s3:${action}` },
        `a form with ${Object.keys(fields)}`,
        async (one, bucket) => {
          await rig.policy(bucket, isSigned ? denial(one, bucket) : { Effect: 'Allow', NotAction: one });
          return rig.post(bucket, fields, { isSigned });
        },
      );
  }
});

test('no way through Swift evades a denial, also one with a condition', async (t) => {
  const rig = await openRig(t);
  const archive = await archiveOf({ body: 'plain', pax: {} });
  const senders = {
    token: rig.send,
    tar: ({ method, path, headers }) => rig.swift(method, path, headers, archive),
    tempUrl: ({ method, path, headers }) => rig.tempUrl(method, path, undefined, headers),
    prefixUrl: ({ method, path }) => rig.tempUrl(method, path, ''),
    form: ({ path, headers }) => rig.swiftForm(path, headers),
  };
  const Condition = { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } };
  for (const way of swiftWays)
    await tryBoth(t, rig, way, labelOf(way), async (action, bucket, request) => {
      await rig.policy(bucket, denial(action, bucket, { Condition }));
      return senders[way.by ?? 'token'](request);
    });
});
