/**
 * Each kind of object, after each history, goes through each way to copy it. All that either API then shows of the original and of
 * the copy must be true: its bytes, parts, ETag, checksum, version id and lock.
 */
import { hash, randomBytes } from 'node:crypto';
import test, { type ExecutionContext } from 'ava';
import { checksumNames, openChecksum } from '../../agent/object/s3/sign/checksum.ts';
import { MiB } from '../../proto/units.ts';
import type { Exchanged } from '../fake/exchange.ts';
import { helloMd5, xmlOf } from './outline.ts';
import { openRig } from './s3/permissions/rig.ts';
import { text } from './s3/serve.ts';

type Rig = Awaited<ReturnType<typeof openRig>>;
type Pairs = Record<string, string>;

const [hello, long] = [Buffer.from('hello'), randomBytes(5 * MiB)];

const done = async <Answer extends Exchanged>(sent: Promise<Answer>): Promise<Answer> => {
  const answer = await sent;
  if (answer.status >= 400) throw new Error(`${answer.status} ${answer.text}`);
  return answer;
};

/** Each part is its bytes, or the headers of a copy. */
const upload = async (
  { call }: Rig,
  path: string,
  parts: readonly (Buffer | Pairs)[],
  headers: Pairs = {},
) => {
  const url = `${path}?uploadId=${text((await call('POST', `${path}?uploads`, { headers })).xml, 'UploadId')}`;
  let list = '';
  for (const [at, part] of parts.entries()) {
    const isCopy = !Buffer.isBuffer(part);
    const put = await call('PUT', `${url}&partNumber=${at + 1}`, isCopy ? { headers: part } : { body: part });
    if (put.status !== 200) return put;
    list += `Part(PartNumber=${at + 1} ETag=${isCopy ? text(put.xml, 'ETag') : put.headers.get('etag')})`;
  }
  return call('POST', url, { body: xmlOf(`CompleteMultipartUpload(${list})`) });
};

interface Kind {
  /** Absent: nothing may be read. */
  readonly bytes?: Buffer;
  /** What a POST must repeat. */
  readonly headers?: Pairs;
  make(rig: Rig, path: string): Promise<Exchanged>;
}

const byS3 = (bytes: Buffer, headers: Pairs = {}): Kind => ({
  bytes,
  make: ({ call }, path) => call('PUT', path, { headers, body: bytes }),
});
const inParts = (parts: readonly Buffer[], algorithm: string): Kind => ({
  bytes: Buffer.concat(parts),
  make: (rig, path) => upload(rig, path, parts, { 'x-amz-checksum-algorithm': algorithm }),
});
const bySwift = (headers: Pairs): Kind => ({
  bytes: hello,
  make: ({ swift }, path) => swift('PUT', path, headers),
});
const fixedLink = (target: string): Pairs => ({
  'x-symlink-target': target,
  'x-symlink-target-etag': helloMd5,
});

const dynamic: Pairs = { 'x-object-manifest': 'open/plain' };

const kinds: Readonly<Record<string, Kind>> = {
  'an empty object': byS3(Buffer.alloc(0)),
  'an encrypted object': byS3(hello, {
    'x-amz-server-side-encryption': 'AES256',
    'x-amz-checksum-crc32': 'NhCmhg==',
  }),
  'one part': inParts([hello], 'CRC32'),
  'two parts': inParts([long, hello], 'SHA1'),
  'an empty last part': inParts([long, Buffer.alloc(0)], 'CRC32'),
  'a static large object': {
    bytes: Buffer.from('hellohe'),
    make: ({ swift }, path) =>
      swift(
        'PUT',
        `${path}?multipart-manifest=put`,
        {},
        '[{"path":"open/plain"},{"path":"open/plain","range":"0-1"}]',
      ),
  },
  'a dynamic large object': { ...bySwift(dynamic), headers: dynamic },
  'a link to a locked version': bySwift({ 'x-symlink-target': 'b-1/a' }),
  'a link to parts': bySwift({ 'x-symlink-target': 'open/parts' }),
  'a static link': bySwift(fixedLink('open/plain')),
  'a static link whose target has changed': {
    async make({ swift }, path) {
      await swift('PUT', '/open/target', {}, 'hello');
      const link = await swift('PUT', path, fixedLink('open/target'));
      await swift('PUT', '/open/target', {}, 'other');
      return link;
    },
  },
};

/** `version` is absent for the current object. */
interface Place {
  readonly path: string;
  readonly version?: string;
}

const inS3 = ({ path, version }: Place, query = ''): string =>
  `${path}?${[version && `versionId=${version}`, query].filter(Boolean).join('&')}`.replace(/\?$/, '');
const inSwift = (place: Place, query = ''): string => inS3(place, query).replace('versionId', 'version-id');

const replaced = async (rig: Rig, kind: Kind, path: string, expires = false): Promise<Place> => {
  const { headers } = await done(kind.make(rig, path));
  if (expires) await done(rig.swift('POST', path, { ...kind.headers, 'x-delete-after': '9' }));
  await done(rig.swift('PUT', path, {}, 'newer'));
  rig.clock.nowMs += 20_000;
  return { path, version: headers.get('x-amz-version-id') ?? headers.get('x-object-version-id') };
};

const histories: Readonly<Record<string, (rig: Rig, kind: Kind) => Promise<Place>>> = {
  held: async (rig, kind) => {
    await done(kind.make(rig, '/b-1/held'));
    await done(rig.call('PUT', '/b-1/held?legal-hold', { body: xmlOf('LegalHold(Status=ON)') }));
    return { path: '/b-1/held' };
  },
  'replaced and past its expiry': (rig, kind) => replaced(rig, kind, '/b-1/expired', true),
  restored: async (rig, kind) => {
    await done(rig.swift('PUT', inSwift(await replaced(rig, kind, '/b-1/restored'))));
    return { path: '/b-1/restored' };
  },
  'back from a locked archive': async (rig, kind) => {
    const { bucket } = await rig.fresh();
    const lock =
      'ObjectLockConfiguration(ObjectLockEnabled=Enabled Rule(DefaultRetention(Mode=COMPLIANCE Days=1)))';
    await done(rig.call('PUT', `/${bucket}?object-lock`, { body: xmlOf(lock) }));
    await done(rig.swift('PUT', '/stack', { 'x-versions-location': bucket }));
    await replaced(rig, kind, '/stack/back');
    await done(rig.swift('DELETE', '/stack/back'));
    return { path: '/stack/back' };
  },
};

const source = (from: Place): Pairs => ({ 'x-amz-copy-source': inS3(from) });

const copiers: Readonly<Record<string, (rig: Rig, from: Place, to: string) => Promise<Exchanged>>> = {
  CopyObject: ({ call }, from, to) => call('PUT', to, { headers: source(from) }),
  UploadPartCopy: (rig, from, to) => upload(rig, to, [source(from)]),
  COPY: ({ swift }, from, destination) => swift('COPY', inSwift(from), { destination }),
  'COPY of the link or manifest': ({ swift }, from, destination) =>
    swift('COPY', inSwift(from, 'symlink=get&multipart-manifest=get'), { destination }),
};

const sumOf = (name: (typeof checksumNames)[number], bytes: Buffer): string => {
  const sum = openChecksum(name);
  sum.update(bytes);
  return sum.finish();
};

const checkContent = async (
  t: ExecutionContext,
  { call, swift }: Rig,
  at: Place,
  bytes: Buffer | undefined,
  label: string,
) => {
  const summed = { headers: { 'x-amz-checksum-mode': 'ENABLED' } };
  const [got, head, other, attributes] = [
    await call('GET', inS3(at), summed),
    await call('HEAD', inS3(at), summed),
    await swift('GET', inSwift(at)),
    await call('GET', inS3(at, 'attributes'), { headers: { 'x-amz-object-attributes': 'ETag,ObjectSize' } }),
  ];
  for (const { status } of [got, head, other, attributes]) t.is(status, bytes ? 200 : 409, label);
  if (!bytes) return;
  t.true(got.bytes.equals(bytes) && other.bytes.equals(bytes), `${label}: bytes`);
  for (const size of [head.headers.get('content-length'), text(attributes.xml, 'ObjectSize')])
    t.is(Number(size), bytes.length, label);
  const etag = text(attributes.xml, 'ETag');
  t.is(got.headers.get('etag'), `"${etag.includes('-') ? etag : hash('md5', bytes)}"`, label);

  const count = (await call('HEAD', inS3(at, 'partNumber=1'))).headers.get('x-amz-mp-parts-count');
  const parts: Exchanged[] = [];
  while (parts.length < Number(count ?? 1)) {
    const number = parts.length + 1;
    const part = await call('GET', inS3(at, `partNumber=${number}`), summed);
    parts.push(part);
    if (!count || part.bytes.length === 0) continue;
    const numbered = inSwift(at, `part-number=${number}`);
    await done(swift('COPY', numbered, { destination: 'open/piece' }));
    for (const path of [numbered, '/open/piece'])
      t.true((await swift('GET', path)).bytes.equals(part.bytes), `${label}: ${path}`);
  }
  t.true(Buffer.concat(parts.map((part) => part.bytes)).equals(bytes), `${label}: parts`);

  for (const name of checksumNames) {
    const shown = ({ headers }: Exchanged) => headers.get(`x-amz-checksum-${name}`);
    if (!shown(got)) continue;
    const sums = parts.map((part) => sumOf(name, part.bytes));
    t.deepEqual(parts.map(shown), sums, `${label}: checksums of the parts`);
    const ofSums = sumOf(name, Buffer.concat(sums.map((sum) => Buffer.from(sum, 'base64'))));
    const isComposite = got.headers.get('x-amz-checksum-type') === 'COMPOSITE';
    t.is(shown(got), isComposite ? `${ofSums}-${count}` : sumOf(name, bytes), `${label}: checksum`);
  }
};

/** Deletes it, unless it shows a lock. */
const checkVersion = async (t: ExecutionContext, { call, swift }: Rig, at: Place, label: string) => {
  const { status, headers } = await call('HEAD', inS3(at));
  if (status === 409) return;
  const version = headers.get('x-amz-version-id');
  const own = await swift('HEAD', inSwift(at, 'symlink=get'));
  t.is(own.headers.get('x-object-version-id'), version, `${label}: version`);
  const attributes = await call('GET', inS3(at, 'attributes'), {
    headers: { 'x-amz-object-attributes': 'ETag' },
  });
  t.is(attributes.headers.get('x-amz-version-id'), version, `${label}: version in the attributes`);
  const UploadId = text((await call('POST', '/open/piece?uploads')).xml, 'UploadId');
  for (const query of ['', `?uploadId=${UploadId}&partNumber=1`]) {
    const copied = await call('PUT', `/open/piece${query}`, { headers: source(at) });
    t.is(copied.headers.get('x-amz-copy-source-version-id'), version, `${label}: version of a copy's source`);
  }
  const isLocked =
    headers.has('x-amz-object-lock-mode') || headers.get('x-amz-object-lock-legal-hold') === 'ON';
  t.is((await call('DELETE', inS3({ ...at, version }))).status, isLocked ? 403 : 204, `${label}: lock`);
};

for (const [name, kind] of Object.entries(kinds))
  test.serial(`both APIs tell the truth about ${name} and its copies`, async (t) => {
    const rig = await openRig(t);
    await rig.fresh();
    await done(kinds['one part'].make(rig, '/open/parts'));
    for (const [history, live] of Object.entries(histories)) {
      const from = await live(rig, kind);
      await checkContent(t, rig, from, kind.bytes, history);
      for (const [copier, copy] of Object.entries(copiers)) {
        const [label, to] = [`${history}, ${copier}`, { path: `${from.version ? '/b-1' : '/open'}/copy` }];
        const { status } = await copy(rig, from, to.path);
        if (!kind.bytes && status === 409) continue;
        t.true(status < 300, `${label}: ${status}`);
        await checkContent(t, rig, to, kind.bytes, label);
        await checkVersion(t, rig, to, label);
      }
      await checkVersion(t, rig, from, history);
    }
  });
