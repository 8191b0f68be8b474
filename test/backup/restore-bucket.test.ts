/** Restoring a bucket into a running cluster, and getting one object. */
import { createHash, randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { dataName } from '../../agent/backup/archive/names.ts';
import { describeResource } from '../../agent/backup/run/units.ts';
import { packParts } from '../../agent/object/multipart/long-parts.ts';
import { partContents } from '../../agent/object/multipart/part-contents.ts';
import { partKey } from '../../agent/object/records.ts';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { text, texts } from '../object/s3/serve.ts';
import { until } from '../until.ts';
import { openRestoreRig } from './restore-rig.ts';

const key = randomBytes(32);
const managed = { 'x-amz-server-side-encryption': 'AES256' };
const customer = {
  'x-amz-server-side-encryption-customer-algorithm': 'AES256',
  'x-amz-server-side-encryption-customer-key': key.toString('base64'),
  'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(key).digest('base64'),
};
const photos = { kind: 'bucket', name: 'photos' };

const clientOf = ({ call }) => {
  const ok = async (method, path, more = {}) => {
    const answer = await call(method, path, more);
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.text}`);
    return answer;
  };
  const putParts = async (path, bodies, headers) => {
    const id = text((await ok('POST', `${path}?uploads`, { headers })).xml, 'UploadId');
    let listed = '';
    for (const [index, body] of bodies.entries()) {
      const part = await ok('PUT', `${path}?uploadId=${id}&partNumber=${index + 1}`, {
        body,
        headers: headers === customer ? headers : {},
      });
      listed += `<Part><PartNumber>${index + 1}</PartNumber><ETag>${part.headers.get('etag')}</ETag></Part>`;
    }
    await ok('POST', `${path}?uploadId=${id}`, {
      body: `<CompleteMultipartUpload>${listed}</CompleteMultipartUpload>`,
    });
  };
  const empty = async (bucket, token?) => {
    const { xml } = await ok('GET', `/${bucket}?versions`, { token });
    const ids = texts(xml, 'VersionId');
    for (const [index, name] of texts(xml, 'Key').entries())
      await ok('DELETE', `/${bucket}/${name}?versionId=${ids[index]}`, { token });
    await ok('DELETE', `/${bucket}`, { token });
  };
  return { ok, putParts, empty };
};

/** Stores `photos/long` as an object whose list of chunks is too long for its row. */
const makeLong = async (s3) => {
  const { records, containers } = s3.objects;
  const { id } = await containers.find('p1', 'photos');
  const { parts: listed, ...row } = await records.objects.get(id, 'long');
  for (const [index, { upload, content }] of [...partContents(row.content.chunks, listed)].entries())
    await records.parts.put(row.upload, partKey(index + 1, upload), { ...listed[index], content, atMs: 0 });
  await records.objects.put(id, 'long', {
    ...row,
    content: { kind: 'chunks', chunks: [] },
    long: packParts(row.upload, listed),
  });
};

test('a bucket comes back with versions, parts, encryption and settings, and shares nothing with the original', async (t) => {
  const rig = await openRestoreRig(t);
  const { s3, restore, call } = rig;
  const { ok, putParts, empty } = clientOf(s3);
  const [body, parts] = [randomBytes(70_000), [randomBytes(5 * MiB), randomBytes(100)]];
  await ok('PUT', '/photos', {
    headers: { 'x-amz-acl': 'public-read', 'x-amz-object-ownership': 'ObjectWriter' },
  });
  await putParts('/photos/long', parts, customer);
  await makeLong(s3);
  const inRow = randomBytes(65_536);
  await ok('PUT', '/photos/in-row', { body: inRow, headers: managed });
  await ok('PUT', '/photos?versioning', {
    body: '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  });
  const old = (await ok('PUT', '/photos/reef', { body, headers: managed })).headers.get('x-amz-version-id');
  await ok('PUT', '/photos/reef', { body: 'short', headers: { ...managed, 'x-amz-meta-by': 'ada' } });
  await ok('PUT', '/photos/reef?tagging', {
    body: '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>',
  });
  await ok('PUT', '/photos/gone', { body });
  await ok('DELETE', '/photos/gone');
  await putParts('/photos/joined', parts, managed);
  const listing = async (bucket, token?) => {
    const { xml } = await ok('GET', `/${bucket}?versions`, { token });
    return ['Key', 'VersionId', 'ETag', 'LastModified', 'IsLatest'].map((name) => texts(xml, name));
  };
  const before = await listing('photos');
  const check = async (bucket, token?) => {
    const get = (path, headers = {}) => ok('GET', `/${bucket}/${path}`, { token, headers });
    t.deepEqual(await listing(bucket, token), before);
    t.true((await get(`reef?versionId=${old}`)).bytes.equals(body));
    t.is((await get('reef')).text, 'short');
    t.true((await get('in-row')).bytes.equals(inRow));
    t.is((await get('reef')).headers.get('x-amz-meta-by'), 'ada');
    t.is(text((await get('reef?tagging')).xml, 'Value'), 'b');
    t.true((await get('joined')).bytes.equals(Buffer.concat(parts)));
    t.true((await get('long', customer)).bytes.equals(Buffer.concat(parts)));
  };
  await rig.backUp();

  t.is((await call('POST', '/restores', photos)).status, 409);
  t.like(await restore({ ...photos, as: 'second', into: 'p2' }, 'admin:p0'), { status: 'succeeded' });
  t.is((await s3.call('GET', '/second', { token: null })).status, 403);
  await empty('photos');
  await check('second', 'member:p2');
  await empty('second', 'member:p2');
  t.is(s3.content.chunks.size, 0);

  const getFile = (path) => rig.getFile({ ...photos, path });
  t.is(`${await getFile('reef')}`, 'short');
  t.true((await getFile('joined')).equals(Buffer.concat(parts)));
  await t.throwsAsync(getFile('gone'), { code: 'NOT_FOUND' });
  await t.throwsAsync(getFile('long'), { message: /customer's key/ });

  t.like(await restore(photos), { status: 'succeeded' });
  await check('photos');
  await ok('GET', '/photos', { token: null });
});

test('a bucket is never seen half made, and nothing is left of one that fails', async (t) => {
  const rig = await openRestoreRig(t);
  const { s3, restore, world } = rig;
  const { ok } = clientOf(s3);
  await ok('PUT', '/photos');
  for (let index = 0; index < 8; index++) await ok('PUT', `/photos/${index}`, { body: randomBytes(70_000) });
  await rig.backUp();
  const referenceCount = () => [...s3.content.users.values()].reduce((sum, users) => sum + users.size, 0);
  const copy = { ...photos, as: 'second' };

  const resume = rig.pauseAfter(5);
  const id = await rig.start(copy);
  await until('it waits', () => resume.count > 0);
  t.is((await s3.call('GET', '/second')).status, 404);
  await ok('PUT', '/second');
  resume();
  t.regex((await rig.ended(id)).error.message, /was created meanwhile/);
  t.deepEqual([texts((await ok('GET', '/second')).xml, 'Key'), referenceCount()], [[], 8]);
  await ok('DELETE', '/second');

  world.before = async () => {
    throw new ShoalError('DAMAGED', 'An object is altered');
  };
  t.like(await restore(copy), { status: 'failed', error: { code: 'DAMAGED' } });
  t.deepEqual([(await s3.call('GET', '/second')).status, referenceCount()], [404, 8]);

  let outages = 2;
  world.before = async () => {
    if (outages-- > 0) throw new ShoalError('UNREACHABLE', 'The target is down');
  };
  const limit = (bytes) =>
    s3.objects.records.accounts.change('p1', 'account', () => ({ metadata: { 'quota-bytes': `${bytes}` } }));
  await limit(16 * 70_000 - 1);
  t.like(await restore(copy), { status: 'failed', error: { code: 'TOO_LARGE' } });
  await limit(16 * 70_000);
  t.like(await restore(copy), { status: 'succeeded' });
  t.is(referenceCount(), 16);
});

/** The container `films`, with one object of each kind that refers to another container. */
const withFilms = async (t) => {
  const rig = await openRestoreRig(t);
  const swift = (method, path, { project = 'p1', body = undefined, ...headers } = {}) =>
    fetch(`${rig.s3.swift.replace(/p1$/, project)}/${path}`, {
      method,
      body,
      headers: { 'x-auth-token': `member:${project}`, ...headers },
    });
  const put = async (path, more?) => t.is((await swift('PUT', path, more)).status, 201);
  const segments = [1, 2].map(() => randomBytes(150_000).toString('hex'));
  await put('films_segments');
  await put('old');
  await put('films', { 'x-versions-location': 'old' });
  for (const [index, body] of segments.entries()) await put(`films_segments/a/${index}`, { body });
  await put('films/static?multipart-manifest=put', {
    body: JSON.stringify([0, 1].map((index) => ({ path: `films_segments/a/${index}` }))),
  });
  await put('films/dynamic', { 'x-object-manifest': 'films_segments/a/' });
  await put('films/link', { 'x-symlink-target': 'films/static' });
  for (const body of ['first', 'second']) await put('films/note', { body });
  await put('secret', { project: 'p2' });
  await put('secret/key', { project: 'p2', body: 'theirs' });
  await put('films/foreign', { 'x-symlink-target': 'secret/key', 'x-symlink-target-account': 'AUTH_p2' });
  const read = async (path, project = 'p1') => {
    const answer = await swift('GET', path, { project });
    return answer.ok ? answer.text() : answer.status;
  };
  return { ...rig, swift, put, read, segments, manifest: await rig.backUp() };
};
const films = { kind: 'bucket', name: 'films' };

test('large objects, links and old versions can be read under any name and in any project', async (t) => {
  const { restore, swift, put, read, segments } = await withFilms(t);
  const check = async (bucket, project = 'p1') => {
    for (const name of ['static', 'dynamic', 'link'])
      t.true((await read(`${bucket}/${name}`, project)) === segments.join(''), name);
    await swift('DELETE', `${bucket}/note`, { project });
    t.is(await read(`${bucket}/note`, project), 'first');
    t.is(await read(`${bucket}/foreign`, project), 403);
  };
  const deleteFilms = async () => {
    for (const name of ['/static', '/dynamic', '/link', '/foreign', '/note', '/note', ''])
      await swift('DELETE', `films${name}`);
  };
  t.like(await restore({ ...films, as: 'copy' }), { status: 'succeeded' });
  t.is(await read(''), 'copy\ncopy-old\ncopy_segments\nfilms\nfilms_segments\nold\n');
  await deleteFilms();
  t.deepEqual(
    (await restore(films)).items.map(({ name }) => name),
    ['old', 'films'],
  );
  await check('films');

  await deleteFilms();
  await swift('DELETE', 'films_segments/a/0');
  await check('copy');
  t.like(await restore(films), { status: 'succeeded' });
  await check('films');

  await put('films_segments', { project: 'p3' });
  for (const [index, body] of [...segments, 'of p3'].entries())
    await put(`films_segments/a/${index}`, { project: 'p3', body });
  t.like(await restore({ ...films, into: 'p3' }, 'admin:p0'), { status: 'succeeded' });
  await check('films', 'p3');
});

test('a damaged bucket gives what is intact and names the rest, and no large object reads short', async (t) => {
  const { restore, read, segments, home, manifest, folder, call } = await withFilms(t);
  const archive = await home.archives.open(home.target);
  const list = (await Array.fromAsync(archive.parts(manifest))).find(
    ({ kind, items }) => kind === 'chunks' && items > 1,
  );
  const [{ place }] = await Array.fromAsync(archive.readPart('c1', list));
  rmSync(join(folder, dataName('c1', place.object)));
  const { status, items } = await restore({ ...films, as: 'copy' });
  t.is(status, 'incomplete');
  t.deepEqual(
    items.filter((item) => item.status === 'failed').map(({ name }) => name),
    ['copy_segments/a/0', 'copy/dynamic', 'copy/static'],
  );
  t.true((await read('copy_segments/a/1')) === segments[1]);
  t.deepEqual([await read('copy/note'), await read('copy/dynamic')], ['second', 404]);
  t.regex((await call('POST', '/restores', { ...films, as: 'copy' })).text, /only in part/);
  t.deepEqual((await home.checks.get('t1')).damagedIds, [manifest.id]);
});

test('one object of a backup is what a GET gave, and only for members of its project', async (t) => {
  const { s3, world, backUp, getFile } = await openRestoreRig(t);
  const swift = async (method, path, body?, headers = {}) => {
    const answer = await fetch(s3.swift + path, {
      method,
      body,
      headers: { 'x-auth-token': 'member:p1', ...headers },
    });
    t.true(answer.ok, path);
    return Buffer.from(await answer.arrayBuffer());
  };
  const putStatic = (name, segments) =>
    swift('PUT', `/photos/${name}?multipart-manifest=put`, JSON.stringify(segments));
  for (const name of ['photos', 'parts']) await swift('PUT', `/${name}`);
  for (const name of ['parts/a/1', 'parts/a/2', 'parts/b', 'photos/2026/é *', 'photos/2026/may/x'])
    await swift('PUT', `/${name}`, randomBytes(70_000));
  await putStatic('static', [{ path: 'parts/a/2', range: '5-99' }, { data: 'aGk=' }, { path: 'parts/a/1' }]);
  await putStatic('nested', [{ path: 'photos/static', range: '96-200' }]);
  await putStatic('changed', [{ path: 'parts/b' }]);
  await swift('PUT', '/parts/b', randomBytes(70_000));
  await swift('PUT', '/photos/empty', '');
  await swift('PUT', '/photos/dynamic', '', { 'x-object-manifest': 'parts/a/' });
  await swift('PUT', '/photos/unsaved', '', { 'x-object-manifest': 'elsewhere/a/' });
  await swift('PUT', '/photos/link', '', { 'x-symlink-target': 'photos/static' });
  await swift('PUT', '/photos/foreign', '', {
    'x-symlink-target': 'parts/b',
    'x-symlink-target-account': 'AUTH_p2',
  });
  await clientOf(s3).putParts('/photos/long', [randomBytes(70_000)], managed);
  await makeLong(s3);
  await backUp();
  const get = (path, token?) => getFile({ ...photos, path }, token);

  await get('2026/may/x');
  t.is(world.fetchCount, 1);
  for (const path of ['2026/é *', 'empty', 'static', 'nested', 'dynamic', 'link', 'long'])
    t.true((await get(path)).equals(await swift('GET', `/photos/${path}`)), path);
  for (const path of ['changed', 'unsaved', 'foreign']) await t.throwsAsync(get(path), { code: 'CONFLICT' });
  t.like(await getFile({ ...photos, path: '2026', list: true }), [
    { name: 'may', type: 'folder' },
    { name: 'é *', type: 'file', sizeBytes: 70_000 },
  ]);
  await t.throwsAsync(get('empty', 'member:p2'), { message: /^404/ });
  await t.throwsAsync(get('empty', 'reader:p1'), { message: /^403/ });
  await t.throwsAsync(getFile({ ...photos, path: 'empty', project: 'p1' }, 'member:p2'), { message: /^403/ });
  world.before = () => Promise.reject(new ShoalError('DAMAGED', '/mnt/nas'));
  await t.throwsAsync(get('dynamic'), { code: 'DAMAGED', message: /another backup$/ });
  await t.throwsAsync(get('dynamic', 'admin:p0'), { message: /\/mnt\/nas/ });
  const warnings = [describeResource({ kind: 'bucket', id: 'parts', name: 'parts', projectId: 'p1' })];
  const { id: backup } = await backUp({ facts: { warnings } });
  await t.throwsAsync(getFile({ ...photos, path: 'dynamic', backup }), { message: /could not read all/ });
});

test('the progress of a bucket counts the objects that are stored in their rows', async (t) => {
  const rig = await openRestoreRig(t);
  const { ok } = clientOf(rig.s3);
  await ok('PUT', '/photos');
  await ok('PUT', '/photos/plain', { body: randomBytes(60_000) });
  await ok('PUT', '/photos/sealed', { body: randomBytes(5_000), headers: managed });
  await ok('PUT', '/photos/with-chunk', { body: randomBytes(70_000) });
  await rig.backUp();

  const resume = rig.pauseAfter(0);
  const id = await rig.start({ ...photos, as: 'copy' });
  await until(
    'both small objects are counted',
    async () => (await rig.show(id)).progress?.doneBytes === 65_000,
  );
  resume();
  t.is((await rig.ended(id)).status, 'succeeded');
});

test('a restore moves the objects of large rows to chunks while a metadata disk is tight', async (t) => {
  const rig = await openRestoreRig(t);
  const { ok } = clientOf(rig.s3);
  await ok('PUT', '/photos');
  const objects = [{}, managed, customer].map((headers) => ({ body: randomBytes(60_000), headers }));
  for (const [name, object] of objects.entries()) await ok('PUT', `/photos/${name}`, object);
  await ok('PUT', '/photos/tiny', { body: randomBytes(100) });
  await rig.backUp();

  const vitals = { storageFreeBytes: 2 ** 40, isRecordDiskTight: true };
  rig.s3.objects.members.list = () => [{ state: 'alive', card: { capacityBytes: 2 ** 40 }, vitals }];
  t.is(rig.s3.content.chunks.size, 0);
  t.is((await rig.ended(await rig.start({ ...photos, as: 'copy' }))).status, 'succeeded');
  t.is(rig.s3.content.chunks.size, 2);
  for (const [name, { body, headers }] of objects.entries()) {
    const answer = await ok('GET', `/copy/${name}`, { headers: headers === customer ? headers : {} });
    t.true(body.equals(answer.bytes));
  }
});
