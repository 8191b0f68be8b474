/** A bucket's rows on their way through a backup: saved, salvaged, copied, published or discarded. */
import { Readable } from 'node:stream';
import test from 'ava';
import { removeExpired } from '../../../agent/object/lifecycle/expirer.ts';
import { objectResources } from '../../../agent/object/project-resources.ts';
import { checkReferences } from '../../../agent/object/restore/check-references.ts';
import { copyObjects, measureBucket } from '../../../agent/object/restore/copy-objects.ts';
import {
  checkBucketFits,
  discardBucket,
  planBucket,
  publishBucket,
} from '../../../agent/object/restore/publish-bucket.ts';
import { salvageRows } from '../../../agent/object/restore/salvage-rows.ts';
import { restoreBucketRow } from '../../../agent/object/restore-bucket.ts';
import { bucketRows } from '../../../agent/object/saved-bucket.ts';
import { ShoalError } from '../../../proto/error.ts';
import { noonMs, xmlOf } from '../outline.ts';
import { serveS3, text, texts } from '../s3/serve.ts';

const { signal } = new AbortController();
const from = { project: 'p1', container: 'reef' };
const id = '00000000-0000-4000-8000-000000000000';
const moveTo = (container: string, more = {}) => ({
  from,
  to: { ...from, container, id },
  isHome: true,
  rename: String,
  ...more,
});
const rowsOf = ({ objects }, name = 'reef') => Array.fromAsync(bucketRows(objects.records, 'p1', name));
const tablesOf = (rows) => rows.map(({ table }) => table.replace(/^object./, '')).join(' ');
const bytes = 70_000 + 'long'.length + 'parts'.length;

/** A public bucket with a row in every table. `soon` and `posted` expire, and `held` is a locked version. */
const filled = async (t) => {
  const s3 = await serveS3(t, { listBytesMax: 500, wallMs: () => noonMs });
  const { call } = s3;
  const swift = (method, name, headers) =>
    fetch(`${s3.swift}/reef/${name}`, { method, headers: { 'x-auth-token': 'member:p1', ...headers } });
  const set = (query, document) => call('PUT', `/reef${query}`, { body: xmlOf(document) });
  const headers = { 'x-amz-acl': 'public-read' };
  await call('PUT', '/reef', { headers });
  for (const body of ['long', 'parts']) {
    const path = `/reef/${body}?uploadId=${text((await call('POST', `/reef/${body}?uploads`)).xml, 'UploadId')}`;
    // A spare part makes the list too long for the object's row.
    if (body === 'long') await call('PUT', `${path}&partNumber=1`, { body });
    const etag = (await call('PUT', `${path}&partNumber=2`, { body })).headers.get('etag');
    await call('POST', path, { body: xmlOf(`CompleteMultipartUpload(Part(PartNumber=2 ETag=${etag}))`) });
  }
  await swift('PUT', 'soon', { 'x-delete-after': '1' });
  await call('PUT', '/reef/posted', { headers });
  await swift('POST', 'posted', { 'x-delete-after': '1' });
  await set('?versioning', 'VersioningConfiguration(Status=Enabled)');
  await set('?object-lock', 'ObjectLockConfiguration(ObjectLockEnabled=Enabled)');
  await set('?lifecycle', 'LifecycleConfiguration(Rule(Status=Enabled Filter Expiration(Days=9)))');
  const version = (await call('PUT', '/reef/held', { body: 'x'.repeat(70_000), headers })).headers.get(
    'x-amz-version-id',
  );
  await set('/held?legal-hold', 'LegalHold(Status=ON)');
  return { ...s3, swift, version, rows: await rowsOf(s3) };
};

/** Into another cluster, a second later. */
const copied = async (
  t,
  source,
  { name = 'reef', rows = source.rows, isDamaged = (_piece) => false } = {},
) => {
  const s3 = await serveS3(t, { wallMs: () => noonMs + 1000 });
  const plan = planBucket(s3.objects, await measureBucket(rows), moveTo(name), []);
  const seen = { lost: [], kept: [], ended: [], claims: [], bytes: 0 };
  const content = {
    ...s3.content,
    write: (bytes, options) => seen.claims.push(options.claim) && s3.content.write(bytes, options),
    keep: async (user) => seen.kept.push(user),
    end: (user) => seen.ended.push(user),
  };
  const notes = await copyObjects({ ...s3, content }, plan, Readable.from(rows), {
    readChunk: async (piece) =>
      isDamaged(piece)
        ? Promise.reject(new ShoalError('DAMAGED', 'lost'))
        : source.content.chunks.get(piece.id),
    dataKeys: Buffer.alloc(32, 7),
    signal,
    advance: (more) => (seen.bytes += more),
    onLost: async (...object) => seen.lost.push(object.join(' ').trim()),
  });
  return { ...s3, plan, notes, seen };
};

const publicObjects = 'Access: As in the backup, some of its objects have ACLs: READ for AllUsers.';

test('saved rows make the same bucket in an empty cluster, with its references and expiry', async (t) => {
  const source = await filled(t);
  const { rows } = source;
  t.is(
    tablesOf(rows),
    'container bucket lifecycle version object part object object object object post lock',
  );
  t.like(await measureBucket(rows), { hasS3Name: true, count: 5, bytes });
  const s3 = await serveS3(t, { wallMs: () => noonMs + 1000 });
  const restore = (row) =>
    restoreBucketRow({ records: s3.objects.records, retain: s3.content.retain }, from, row);
  t.deepEqual(await rowsOf(s3), []);
  for (const row of rows) if (row.table !== 'object/version') await restore(row);
  t.deepEqual(await rowsOf(s3), rows, 'a current object brings its version');
  t.deepEqual(Object.fromEntries(s3.content.users), Object.fromEntries(source.content.users));
  t.is(await removeExpired(s3.objects, signal), 2);
  await t.throwsAsync(restore({ table: 'other' }), { code: 'DAMAGED' });
});

test('a backup marks an object whose part is lost, and saves no name that another bucket has', async (t) => {
  const s3 = await filled(t);
  const { partitionKey, sortKey } = s3.rows.find(({ table }) => table === 'object-part');
  await s3.objects.records.parts.delete(partitionKey, sortKey);
  await s3.objects.records.bucketNames.change('reef', '', () => ({ project: 'p2', id }));
  const rows = await rowsOf(s3);
  t.deepEqual(
    rows.flatMap((row) => (row.isLost ? row.sortKey : [])),
    ['long'],
  );
  t.false((await measureBucket(rows)).hasS3Name);
});

test('salvaged rows have a container and whole objects, and neither grants nor lifecycle rules', async (t) => {
  const { rows } = await filled(t);
  const without = (lost: RegExp) =>
    Array.fromAsync(
      salvageRows(
        rows.filter(({ table }) => !lost.test(table)),
        'p1',
        'reef',
      ),
    );
  const partless = await without(/part/);
  t.is(tablesOf(partless), 'container bucket version object object object object post lock');
  t.notRegex(JSON.stringify(partless), /AllUsers/);
  const headless = await without(/container/);
  t.is(tablesOf(headless), 'container version object part object object object object post lock');
  const bare = { id: rows[0].row.id, readList: '', writeList: '', versions: 'enabled' };
  t.like(headless[0], { partitionKey: 'p1', sortKey: 'reef', row: bare });
  t.deepEqual(await without(/container|version|object$/), []);
  await t.throwsAsync(measureBucket(rows.slice(1)), { code: 'DAMAGED' });
});

test('a copy keeps locks, rules and expiry, and its grants only under its own name', async (t) => {
  const source = await filled(t);
  for (const [name, publicStatus] of [
    ['reef', 200],
    ['other', 403],
  ]) {
    const s3 = await copied(t, source, { name });
    const { call, seen } = s3;
    t.deepEqual(s3.notes, [
      'Objects whose expiry time has passed (1) stay expired.',
      ...(name === 'reef' ? [publicObjects] : []),
    ]);
    t.deepEqual(await publishBucket(s3.objects, s3.plan), []);
    const rows = await rowsOf(s3, name);
    t.is(tablesOf(rows), tablesOf(source.rows));
    t.like(rows[2].row, { project: 'p1', container: name, rules: source.rows[2].row.rules });
    t.deepEqual(texts((await call('GET', `/${name}`)).xml, 'Key'), ['held', 'long', 'parts']);
    t.is((await call('HEAD', `/${name}/held`, { token: null })).status, publicStatus);
    t.is((await call('DELETE', `/${name}/held?versionId=${source.version}`)).status, 403);
    const users = [...s3.content.users.values()].flatMap((set) => [...set]).sort();
    t.deepEqual([seen.kept.sort(), seen.ended.sort(), seen.bytes], [users, users, bytes]);
    t.deepEqual(seen.claims[0], { of: 'object', id, name: 'held', more: { versionId: source.version } });
    t.like(seen.claims[1], { of: 'object-part', id: rows[5].partitionKey, more: { id, name: 'long' } });
  }
});

test('a copy names each object and version whose data is lost', async (t) => {
  const source = await filled(t);
  const rows = source.rows.filter(({ table, sortKey }) => table !== 'object-part' && sortKey !== 'soon');
  const { seen, notes, content } = await copied(t, source, { rows, isDamaged: ({ length }) => length > 9 });
  t.deepEqual(
    [seen.lost.sort(), notes, content.chunks.size],
    [['held', `held ${source.version}`, 'long'], [publicObjects], 1],
  );
});

test('a copy that cannot be published is discarded with all its rows and chunks', async (t) => {
  const s3 = await copied(t, await filled(t));
  const { objects, plan } = s3;
  await s3.call('PUT', '/reef');
  await t.throwsAsync(publishBucket(objects, plan), { code: 'CONFLICT' });
  await discardBucket(s3, id, signal);
  await objects.records.containers.change('p1', 'reef', () => plan.container);
  t.deepEqual([tablesOf(await rowsOf(s3)), s3.content.chunks.size], ['container', 0]);
});

test('a plan drops what cannot come along, and says so', (t) => {
  const bucket = {
    policy: '{"Statement":{"Effect":"Allow","Principal":{"AWS":["p2"]}}}',
    logging: {},
    tags: { a: '1' },
  };
  const archive = { container: 'old', mode: 'stack' };
  const row = { readList: 'r', writeList: 'w', metadata: { 'temp-url-key-2': 'k', a: '1' }, bucket, archive };
  const notes = [];
  const plan = (more, rules, move) =>
    planBucket({ codes: () => [] }, { container: { ...row, ...more }, rules }, moveTo('reef', move), notes)
      .container;
  for (const more of [{}, { policy: 'replica-3-ssd' }])
    t.deepEqual(plan(more, [], {}), { ...row, ...more, id, closing: null });
  t.deepEqual(
    [...new Set(notes.splice(0))],
    [
      'Access: As in the backup, these give access: the TempURL key in temp-url-key-2, read access for r, write access for w, the bucket policy for p2.',
    ],
  );
  t.deepEqual(
    plan({ policy: 'ec-4-2', bucket: { ...bucket, events: [{}] } }, [{}], {
      isHome: false,
      rename: () => 'lost-in-restore',
    }),
    { id, closing: null, readList: '', writeList: '', metadata: { a: '1' }, bucket: { tags: { a: '1' } } },
  );
  t.regex(notes.join('\n'), /private.*\n.*notifications.*\n.*policy ec-4-2.*\n.*lifecycle.*\n.*archive/);
});

test('a restored bucket must fit each quota, and leaves another project’s S3 name alone', async (t) => {
  const s3 = await filled(t);
  const { objects } = s3;
  const plan = planBucket(objects, { ...(await measureBucket(s3.rows)), rules: [] }, moveTo('taken'), []);
  for (const [name, needed] of Object.entries({
    count: 10,
    'count-policy-replica-3': 10,
    'bytes-policy-replica-3': 2 * bytes,
  })) {
    const limit = (most) =>
      objects.records.accounts.change('p1', 'account', () => ({
        metadata: {},
        quotas: { [`quota-${name}`]: `${most}` },
      }));
    await limit(needed - 1);
    await t.throwsAsync(checkBucketFits(objects, plan), { code: 'TOO_LARGE' });
    await limit(needed);
    await checkBucketFits(objects, plan);
  }
  await s3.call('PUT', '/taken', { token: 'member:p2' });
  t.regex(String(await publishBucket(objects, plan)), /S3 name is taken/);
  t.is(tablesOf(await rowsOf(s3, 'taken')), 'container');
});

test('broken references are named once, and a dynamic large object among them fails in every version', async (t) => {
  const { swift, objects, rows } = await filled(t);
  const manifest = { 'x-object-manifest': 'reef/gone' };
  const version = (await swift('PUT', 'dynamic', manifest)).headers.get('x-object-version-id');
  await swift('POST', 'posted', manifest);
  await swift('PUT', 'link', { 'x-symlink-target': 'reef/gone' });
  await swift('PUT', 'sound', { 'x-symlink-target': 'reef/held' });
  await swift('PUT', 'foreign', { 'x-symlink-target': 'reef/gone', 'x-symlink-target-account': 'AUTH_p2' });
  const broken = checkReferences(
    objects,
    { to: { ...from, id: rows[0].row.id } },
    async ({ object }) => object === 'gone',
    signal,
  );
  t.deepEqual(await Array.fromAsync(broken), ['dynamic', 'link', 'posted']);
  for (const name of ['dynamic', `dynamic?version-id=${version}`, 'posted'])
    t.is((await swift('HEAD', name, {})).status, 404);
});

test('a purge removes a bucket with its locked versions, markers and unfinished uploads', async (t) => {
  const s3 = await filled(t);
  await s3.call('PUT', '/reef/parts?legal-hold', { body: xmlOf('LegalHold(Status=ON)') });
  await s3.call('DELETE', '/reef/long');
  const upload = text((await s3.call('POST', '/reef/u?uploads')).xml, 'UploadId');
  await s3.call('PUT', `/reef/u?uploadId=${upload}&partNumber=1`, { body: 'x' });
  const [containers] = objectResources(s3.objects, s3.tables).kinds;
  t.deepEqual(await containers.list('p1'), [{ id: 'reef' }]);
  for (const name of ['reef', 'none'])
    await containers.remove(name, { projectId: 'p1', signal, progressed() {} });
  t.deepEqual([await containers.list('p1'), s3.content.chunks.size], [[], 0]);
  t.deepEqual((await s3.objects.records.locks.range(s3.rows[0].row.id, { limit: 9 })).entries, []);
});
