/** Restoring a bucket into a running cluster. */
import { createHash, randomBytes } from 'node:crypto';
import test from 'ava';
import { packParts } from '../../agent/object/multipart/long-parts.ts';
import { partContents } from '../../agent/object/multipart/part-contents.ts';
import { partKey } from '../../agent/object/records.ts';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { text, texts } from '../object/s3/serve.ts';
import { until } from '../until.ts';
import { openPickRig } from './pick-rig.ts';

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

test('a bucket comes back with versions, parts, encryption and settings, and shares nothing with the original', async (t) => {
  const rig = await openPickRig(t);
  const { s3, restore, call } = rig;
  const { ok, putParts, empty } = clientOf(s3);
  const [body, parts] = [randomBytes(20_000), [randomBytes(5 * MiB), randomBytes(100)]];
  await ok('PUT', '/photos', {
    headers: { 'x-amz-acl': 'public-read', 'x-amz-object-ownership': 'ObjectWriter' },
  });
  await putParts('/photos/long', parts, customer);
  // As an object whose list of chunks is too long for its row.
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

  t.like(await restore(photos), { status: 'succeeded' });
  await check('photos');
  await ok('GET', '/photos', { token: null });
});

test('a bucket is never seen half made, and nothing is left of one that fails', async (t) => {
  const rig = await openPickRig(t);
  const { s3, restore, world } = rig;
  const { ok } = clientOf(s3);
  await ok('PUT', '/photos');
  for (let index = 0; index < 8; index++) await ok('PUT', `/photos/${index}`, { body: randomBytes(20_000) });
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

  const start = world.fetchCount;
  world.before = async () => {
    if (world.fetchCount >= start + 5) throw new ShoalError('DAMAGED', 'An object is altered');
  };
  t.like(await restore(copy), { status: 'failed', error: { code: 'DAMAGED' } });
  t.deepEqual([(await s3.call('GET', '/second')).status, referenceCount()], [404, 8]);

  let outages = 2;
  world.before = async () => {
    if (outages-- > 0) throw new ShoalError('UNREACHABLE', 'The target is down');
  };
  const limit = (bytes) =>
    s3.objects.records.accounts.change('p1', 'account', () => ({ metadata: { 'quota-bytes': `${bytes}` } }));
  await limit(16 * 20_000 - 1);
  t.like(await restore(copy), { status: 'failed', error: { code: 'TOO_LARGE' } });
  await limit(16 * 20_000);
  t.like(await restore(copy), { status: 'succeeded' });
  t.is(referenceCount(), 16);
});
