/** What changes leave behind, also when they fail half way, and what they must leave alone. */
import test from 'ava';
import { placeOf } from '../../agent/object/context.ts';
import { removeExpired } from '../../agent/object/lifecycle/expirer.ts';
import { sweepLifecycles } from '../../agent/object/lifecycle/lifecycle-sweep.ts';
import { objectResources } from '../../agent/object/project-resources.ts';
import { ShoalError } from '../../proto/error.ts';
import { dayMs } from '../../proto/units.ts';
import { pieces } from '../conform/content.ts';
import { storageHost } from '../fake/storage-host.ts';
import { facts, uploadOf } from './mortal.ts';
import { errorText, helloMd5, noonMs, xmlOf } from './outline.ts';
import { serveS3, text, texts } from './s3/serve.ts';

const { signal } = new AbortController();
const body = 'x'.repeat(131_072);
const fail = (code) => () => Promise.reject(new ShoalError(code, 'failed'));

/** Runs `work` before the next call of the method. */
const before = (owner, method: string, work) => {
  const real = owner[method];
  owner[method] = async (...args) => {
    owner[method] = real;
    await work();
    return real(...args);
  };
};

const open = async (t) => {
  const [clock, hosts] = [{ nowMs: noonMs }, []];
  const s3 = await serveS3(t, { wallMs: () => clock.nowMs, hosts });
  const { call, objects } = s3;
  await call('PUT', '/reef');
  const place = placeOf(
    { project: 'p1', container: 'reef', object: 'a' },
    await objects.containers.get('p1', 'reef'),
  );
  const set = (query, document) => call('PUT', `/reef${query}`, { body: xmlOf(document) });
  return {
    ...s3,
    clock,
    hosts,
    place,
    set,
    records: objects.records,
    put: async (key, more?) => (await call('PUT', `/reef/${key}`, more)).headers.get('x-amz-version-id'),
    swift: async (method, path, headers?) =>
      (await fetch(s3.swift + path, { method, headers: { 'x-auth-token': 'member:p1', ...headers } })).status,
    count: async (table) => (await objects.records[table].range(place.id, { limit: 99 })).entries.length,
    versioning: (status = 'Enabled') => set('?versioning', `VersioningConfiguration(Status=${status})`),
    tag: (path) => set(`/${path}tagging`, 'Tagging(TagSet(Tag(Key=k Value=v)))'),
    versions: async (field) => texts((await call('GET', '/reef?versions')).xml, field),
    async sweep(...rules: string[]) {
      await set(
        '?lifecycle',
        `LifecycleConfiguration(${rules.map((rule) => `Rule(Status=Enabled ${rule})`).join('')})`,
      );
      clock.nowMs += 2 * dayMs;
      return sweepLifecycles(objects, signal);
    },
  };
};

test('an upload or a part that is not what was announced leaves no chunk', async (t) => {
  const { objects, place, content } = await open(t);
  const { upload } = await uploadOf(objects, place);
  for (const [claim, code] of [
    [{ bytes: body.length + 1 }, 'ABORTED'],
    [{ bytes: body.length, md5: helloMd5 }, 'UNPROCESSABLE'],
  ]) {
    const sent = () => ({ ...claim, source: pieces(Buffer.from(body)), signal, facts, number: 1, open() {} });
    await t.throwsAsync(objects.objects.put(place, sent()), { code });
    await t.throwsAsync(objects.multiparts.put(place, upload, sent()), { code });
  }
  t.is(content.chunks.size, 0);
});

test('a write into a bucket that is replaced meanwhile is refused and leaves nothing', async (t) => {
  for (const [method, path, table, step, more] of [
    ['PUT', '/a', 'objects', 'putAt', { body }],
    ['PUT', '/a', 'containers', 'change', { headers: { 'if-none-match': '*' } }],
    ['POST', '/a?uploads', 'multiparts', 'change'],
    ['DELETE', '?cors', 'containers', 'change'],
  ]) {
    const { call, records, count, content, versioning } = await open(t);
    await versioning();
    before(records[table], step, () => call('DELETE', '/reef').then(() => call('PUT', '/reef')));
    t.is((await call(method, `/reef${path}`, more)).code, 'NoSuchBucket', path);
    t.deepEqual(
      [await count('objects'), await count('versions'), await count('multiparts'), content.chunks.size],
      [0, 0, 0, 0],
    );
  }
});

test('a table that is unavailable is never taken for a missing object or a finished deletion', async (t) => {
  const { call, records, put, versioning, set, swift } = await open(t);
  await versioning();
  await set('?object-lock', 'ObjectLockConfiguration(ObjectLockEnabled=Enabled)');
  const version = `/a?versionId=${await put('a')}`;
  for (const [method, path, table, step, more] of [
    ['GET', version, 'versions', 'get'],
    ['DELETE', version, 'versions', 'get'],
    ['DELETE', version, 'versions', 'get', { headers: { 'x-amz-if-match-size': '0' } }],
    ['DELETE', '/a', 'objects', 'putAt'],
    ['DELETE', '/a?tagging', 'posts', 'put'],
    ['PUT', '/a?legal-hold', 'locks', 'change', { body: xmlOf('LegalHold(Status=ON)') }],
    ['GET', '/a?uploadId=u', 'multiparts', 'get'],
    [
      'POST',
      '/a?uploadId=u',
      'multiparts',
      'get',
      { body: xmlOf('CompleteMultipartUpload(Part(PartNumber=1 ETag))') },
    ],
    ['GET', '', 'accounts', 'get', { token: 'member:p2' }],
    ['DELETE', '?cors', 'containers', 'change'],
    ['DELETE', '', 'containers', 'change'],
  ]) {
    before(records[table], step, fail('QUORUM_MISSED'));
    t.is((await call(method, `/reef${path}`, more)).status, 503, `${method} ${path}`);
  }
  before(records.versions, 'range', fail('QUORUM_MISSED'));
  t.is(await swift('DELETE', '/reef/a?version-id=null'), 503);
  t.is((await call('GET', '/reef/a')).status, 200);
});

test('what was posted to an object goes with it, and stays with a version', async (t) => {
  const { call, put, tag, count, versioning } = await open(t);
  const postsAfter = async (change) => {
    const version = await put('a');
    await tag('a?');
    await change(version);
    return count('posts');
  };
  t.is(await postsAfter(() => put('a')), 0);
  t.is(await postsAfter(() => call('DELETE', '/reef/a', { headers: { 'if-match': '*' } })), 0);
  await versioning();
  t.is(await postsAfter((id) => call('DELETE', `/reef/a?versionId=${id}`)), 0);
  t.is(await postsAfter(() => put('a')), 1);
  await versioning('Suspended');
  t.is(await postsAfter(() => put('a')), 1);
});

test('tags and locks for an object that goes meanwhile leave no row', async (t) => {
  const { call, put, tag, count, records, place, versioning, set } = await open(t);
  await put('a');
  before(records.posts, 'put', () => records.objects.delete(place.id, 'a'));
  t.deepEqual([(await tag('a?')).status, await count('posts')], [200, 0]);
  await versioning();
  await set('?object-lock', 'ObjectLockConfiguration(ObjectLockEnabled=Enabled)');
  const hold = async (id) =>
    t.is((await set(`/a?legal-hold&versionId=${id}`, 'LegalHold(Status=ON)')).code, 'NoSuchVersion');
  const [first, second] = [await put('a'), await put('a')];
  before(records.locks, 'change', () => call('DELETE', `/reef/a?versionId=${first}`));
  await hold(first);
  before(records.versions, 'delete', () => hold(second));
  await call('DELETE', `/reef/a?versionId=${second}`);
  t.is(await count('locks'), 0);
});

test('an object that is replaced after it was found due is not deleted', async (t) => {
  const { put, tag, objects, sweep, swift, count } = await open(t);
  await swift('PUT', '/reef/a', { 'x-delete-at': '9999999999' });
  before(objects.objects, 'remove', () => put('a'));
  t.is(await swift('DELETE', '/reef/a', { 'x-if-delete-at': '9999999999' }), 412);
  before(objects.objects, 'remove', () => put('a'));
  t.deepEqual([await sweep('Filter Expiration(Days=1)'), await count('objects')], [0, 1]);
  before(objects.objects, 'remove', () => swift('COPY', '/reef/a', { destination: 'reef/a' }));
  t.deepEqual([await sweep('Filter Expiration(Days=1)'), await count('objects')], [0, 1]);
  before(objects.objects, 'remove', () => tag('a?'));
  t.deepEqual([await sweep('Filter Expiration(Days=1)'), await count('objects')], [0, 1]);
});

test('expiry and transitions get over transient errors, and report others', async (t) => {
  const { put, objects, sweep, swift, content, clock, records } = await open(t);
  await swift('PUT', '/reef/soon', { 'x-delete-after': '1' });
  clock.nowMs += 1000;
  await put('a', { body });
  await put('small', { body: body.slice(1) });
  for (const [owner, step, work, codes] of [
    [records.objects, 'putAt', () => removeExpired(objects, signal), 'QUORUM_MISSED CONTENDED BUSY'],
    [
      content,
      'rekeep',
      () => sweep('Filter Transition(Days=0 StorageClass=STANDARD_IA)'),
      'UNREACHABLE DAMAGED DISK_FULL TIMEOUT NOT_FOUND CONTENDED',
    ],
  ]) {
    for (const code of codes.split(' ')) {
      before(owner, step, fail(code));
      t.is(await work(), 0, code);
    }
    before(owner, step, fail('INTERNAL'));
    await t.throwsAsync(work, { code: 'INTERNAL' });
    t.is(await work(), 1);
  }
});

test('lifecycle rules see tags that came later, and leave a marker that hides a version', async (t) => {
  const { call, put, tag, sweep, versioning, versions, runtime } = await open(t);
  const deleted = [];
  runtime.onDeleted = (...event) => deleted.push(event.join(' '));
  await versioning();
  await tag(`a?versionId=${await put('a')}&`);
  for (const key of ['b', 'c']) await put(key);
  for (const key of ['a', 'b']) await call('DELETE', `/reef/${key}`);
  await call('POST', '/reef/u?uploads');
  await sweep(
    'Filter(Tag(Key=k Value=v)) NoncurrentVersionExpiration(NoncurrentDays=1)',
    'Filter Expiration(ExpiredObjectDeleteMarker=true) AbortIncompleteMultipartUpload(DaysAfterInitiation=1)',
  );
  t.deepEqual(await versions('Key'), ['b', 'b', 'c']);
  t.deepEqual(deleted, [
    'lifecycle.expire p1/reef/a 1',
    'lifecycle.expire p1/reef/a 1',
    'lifecycle.abort p1/reef/u 1',
  ]);
});

test('an object from before versioning survives a marker, a restored version and the deletion of others', async (t) => {
  const { call, put, swift, versioning } = await open(t);
  await put('b', { body: 'b' });
  await versioning();
  const [first, second] = [await put('a'), await put('a')];
  await versioning('Suspended');
  await put('a', { body: 'a' });
  await call('DELETE', `/reef/a?versionId=${second}`);
  await versioning();
  await swift('PUT', `/reef/a?version-id=${first}`);
  await call('DELETE', '/reef/b');
  for (const key of ['a', 'b']) t.is((await call('GET', `/reef/${key}?versionId=null`)).text, key);
});

test('S3 keeps to Swift’s archive, and a failure to archive leaves the object', async (t) => {
  const { call, put, swift, versioning, content } = await open(t);
  await swift('PUT', '/old');
  await swift('POST', '/reef', { 'x-versions-location': 'old' });
  await put('a', { body: 'first' });
  before(content, 'retain', fail('QUORUM_MISSED'));
  t.is(await swift('PUT', '/reef/a'), 503);
  const path = `/reef/a?uploadId=${text((await call('POST', '/reef/a?uploads')).xml, 'UploadId')}`;
  await call('PUT', `${path}&partNumber=1`, { body: 'hello' });
  await call('POST', path, { body: xmlOf(`CompleteMultipartUpload(Part(PartNumber=1 ETag=${helloMd5}))`) });
  t.regex(errorText(await versioning()), /^InvalidBucketState: .*X-Versions-Location/);
  t.regex(
    errorText(await call('DELETE', '/reef/a', { headers: { 'if-match': '*' } })),
    /^NotImplemented: .*If-Match/,
  );
  await call('DELETE', '/reef/a');
  t.is((await call('GET', '/reef/a')).text, 'first');
});

test('with full metadata disks only calls that delete or restrict are taken, and no idle marker', async (t) => {
  const { call, put, swift, versioning, versions, hosts } = await open(t);
  await versioning();
  await put('a');
  hosts.push(storageHost('a', 500));
  hosts[0].vitals.isRecordDiskFull = true;
  t.is((await call('PUT', '/reef?cors')).status, 503);
  t.is((await call('POST', '/reef/a?uploads')).status, 503);
  for (const query of '?lifecycle ?versioning ?acl ?policy ?publicAccessBlock /a?legal-hold /a?retention'.split(
    ' ',
  ))
    t.is((await call('PUT', `/reef${query}`)).status, 400, `${query} gets as far as its missing body`);
  await call('POST', '/reef?delete', { body: xmlOf('Delete(Object(Key=a) Object(Key=none))') });
  t.is(await swift('DELETE', '/reef/none'), 404);
  t.deepEqual(await versions('Key'), ['a', 'a']);
});

test('a project that shares a limited account’s quota gets no room, unless it has an account', async (t) => {
  const { objects, tables, swift, records } = await open(t);
  const { shareQuota } = objectResources(objects, tables);
  const shared = (id) => shareQuota(id, 'p1').then(() => records.accounts.get(id, 'account'));
  t.is(await shared('p2'), undefined);
  await swift('POST', '');
  t.is(await shared('p2'), undefined);
  await swift('POST', '', { 'x-auth-token': 'admin', 'x-account-quota-count': '5' });
  t.like(await shared('p2'), { metadata: { 'quota-bytes': '0' }, quotas: { 'quota-count': '0' } });
  t.like(await shared('p1'), { quotas: { 'quota-count': '5' } });
});

test("an archived copy of a multipart object does not name the original's parts as its holders", async (t) => {
  const { call, swift, put, objects } = await open(t);
  await swift('PUT', '/old');
  await swift('POST', '/reef', { 'x-history-location': 'old' });
  const upload = `/reef/a?uploadId=${text((await call('POST', '/reef/a?uploads')).xml, 'UploadId')}`;
  const etag = (await call('PUT', `${upload}&partNumber=1`, { body })).headers.get('etag');
  await call('POST', upload, { body: xmlOf(`CompleteMultipartUpload(Part(PartNumber=1 ETag=${etag}))`) });
  await put('a', { body: 'new' });
  const { id } = await objects.containers.get('p1', 'old');
  const [{ row }] = (await objects.records.objects.range(id, { limit: 9 })).entries;
  t.like(row, { bytes: body.length, parts: undefined, heldBy: undefined });
});
