/** What S3 has set on a bucket or an object holds for Swift's requests too. */
import test from 'ava';
import { removeExpired } from '../../../agent/object/lifecycle/expirer.ts';
import { xmlOf } from '../outline.ts';
import { openRig, retained } from '../s3/permissions/rig.ts';
import { text, texts } from '../s3/serve.ts';

const outsider = { 'x-auth-token': 'member:p2' };
const block = ({ call }, bucket, setting) =>
  call('PUT', `/${bucket}?publicAccessBlock`, {
    body: xmlOf(`PublicAccessBlockConfiguration(${setting}=true)`),
  });

test('IgnorePublicAcls ignores *:* at each level of the account’s ACL, for that bucket alone', async (t) => {
  const rig = await openRig(t);
  const { bucket } = await rig.fresh();
  await block(rig, bucket, 'IgnorePublicAcls');
  const statuses = async (name) => [
    (await rig.call('GET', `/${name}/plain`, { token: 'member:p2' })).status,
    (await rig.swift('GET', `/${name}/plain`, outsider)).status,
    (await rig.swift('GET', `/${name}`, outsider)).status,
    (await rig.swift('PUT', `/${name}/new`, outsider)).status,
    (await rig.swift('POST', `/${name}`, outsider)).status,
  ];
  for (const level of ['read-only', 'read-write', 'admin']) {
    const allowed = [200, 200, 200, ...(level === 'read-only' ? [403, 403] : [201, 204])];
    const grant = (name) =>
      rig.swift('POST', '', { 'x-account-access-control': JSON.stringify({ [level]: [name] }) });
    await grant('*:*');
    t.deepEqual(await statuses(bucket), [403, 403, 403, 403, 403], level);
    t.deepEqual(await statuses('open'), allowed, level);
    await grant('p2:*');
    t.deepEqual(await statuses(bucket), allowed, level);
  }
});

test('BucketOwnerEnforced and a container ACL exclude each other, and an older ACL admits nobody', async (t) => {
  const { call, swift, objects } = await openRig(t);
  const body = xmlOf('OwnershipControls(Rule(ObjectOwnership=BucketOwnerEnforced))');
  const enforce = () => call('PUT', '/open?ownershipControls', { body });
  for (const header of ['x-container-read', 'x-container-write']) {
    await call('DELETE', '/open?ownershipControls');
    await swift('POST', '/open', { [header]: 'p2:*' });
    t.is((await enforce()).code, 'InvalidBucketAclWithObjectOwnership');
    await swift('POST', '/open', { [header]: '' });
    t.is((await enforce()).status, 200);
    t.is((await swift('POST', '/open', { [header]: 'p2:*' })).status, 400);
    t.is((await swift('POST', '/open', { [header]: '' })).status, 204);
  }
  await objects.containers.update('p1', 'open', () => ({ readList: '.r:*,p2:*', writeList: 'p2:*' }));
  t.is((await call('GET', '/open/plain', { token: null })).status, 403);
  t.is((await swift('GET', '/open', outsider)).status, 403);
  t.is((await swift('PUT', '/open/new', outsider)).status, 403);
});

test('no restore evades BlockPublicAcls, or a condition on the tags of an upload', async (t) => {
  const rig = await openRig(t);
  const Condition = { StringEquals: { 's3:RequestObjectTag/k': 'v' } };
  for (const isArchived of [false, true])
    for (const [headers, status] of [
      [{ 'x-amz-acl': 'public-read' }, 403],
      [{ 'x-amz-tagging': 'k=v' }, 403],
      [{ 'x-amz-grant-read': 'id=p3', 'x-amz-tagging': 'k=other' }, isArchived ? 204 : 201],
    ]) {
      const { bucket } = await rig.fresh({ isEmpty: isArchived });
      const path = `/${bucket}/old`;
      const id = (await rig.call('PUT', path, { headers, body: 'old' })).headers.get('x-amz-version-id');
      if (isArchived) await rig.swift('POST', `/${bucket}`, { 'x-versions-location': 'open' });
      await rig.call('PUT', path, { body: 'new' });
      await block(rig, bucket, 'BlockPublicAcls');
      await rig.policy(bucket, { Effect: 'Deny', Action: 's3:PutObject', Condition });
      const answer = await (isArchived
        ? rig.swift('DELETE', path)
        : rig.swift('PUT', `${path}?version-id=${id}`));
      t.is(answer.status, status);
      t.is((await rig.call('GET', path)).text, status === 403 ? 'new' : 'old');
    }
});

test('a caller who may only write learns no more from a condition than that the object exists', async (t) => {
  const { swift } = await openRig(t);
  await swift('POST', '/open', { 'x-container-write': 'p2:*' });
  const put = async (headers) => (await swift('PUT', '/open/plain', { ...outsider, ...headers })).status;
  t.is(await put({ 'if-match': '0' }), 403);
  t.is(await put({ 'if-none-match': '*' }), 412);
  t.is(await put({ 'if-match': '*', 'if-modified-since': 'Tue, 01 Jan 2030 00:00:00 GMT' }), 201);
});

test('a copy needs no permission to delete where it gets no expiry', async (t) => {
  const { call, swift, policy } = await openRig(t);
  await swift('PUT', '/open/source', { 'x-delete-after': '9' });
  await policy('open', { Effect: 'Deny', Action: 's3:DeleteObject' });
  await call('PUT', '/open/by-s3', { headers: { 'x-amz-copy-source': 'open/source' } });
  await swift('COPY', '/open/source', { destination: 'open/fresh', 'x-fresh-metadata': 'true' });
  for (const name of ['by-s3', 'fresh']) {
    const { status, headers } = await swift('HEAD', `/open/${name}`);
    t.deepEqual([status, headers.get('x-delete-at')], [200, null]);
  }
});

test('a POST keeps all that only S3 sets', async (t) => {
  const { call, swift, fresh, policy } = await openRig(t);
  const { bucket } = await fresh();
  await policy(bucket, { Effect: 'Allow', Action: '*' });
  const path = `/${bucket}/all`;
  const shown = {
    ...retained,
    'x-amz-object-lock-legal-hold': 'ON',
    'x-amz-website-redirect-location': '/z',
    'x-amz-storage-class': 'REDUCED_REDUNDANCY',
    'x-amz-server-side-encryption': 'AES256',
    'x-amz-checksum-crc32': 'NhCmhg==',
  };
  const headers = { ...shown, 'x-amz-tagging': 'k=v', 'x-amz-grant-read': 'id=p3' };
  await call('PUT', path, { token: 'member:p2', headers, body: 'hello' });
  const state = async () => {
    const head = await call('HEAD', path, { headers: { 'x-amz-checksum-mode': 'ENABLED' } });
    return {
      headers: Object.keys(shown).map((name) => head.headers.get(name)),
      acl: (await call('GET', `${path}?acl`)).text,
      tags: (await call('GET', `${path}?tagging`)).text,
    };
  };
  const before = await state();
  t.false(before.headers.includes(null));
  t.is((await swift('POST', path, { 'x-object-meta-a': '1' })).status, 202);
  t.deepEqual(await state(), before);
});

test('with versioning an expiry leaves a delete marker, and the locked version stays', async (t) => {
  const { call, swift, clock, objects } = await openRig(t);
  await call('PUT', '/open?versioning', { body: xmlOf('VersioningConfiguration(Status=Enabled)') });
  await call('PUT', '/open?object-lock', {
    body: xmlOf('ObjectLockConfiguration(ObjectLockEnabled=Enabled)'),
  });
  for (const key of ['plain', 'new']) {
    const path = `/open/${key}`;
    if (key === 'new') await call('PUT', path, { body: 'hello' });
    const version = (await call('HEAD', path)).headers.get('x-amz-version-id');
    const expire = async () => {
      t.is(await removeExpired(objects, new AbortController().signal), 1);
      const { xml } = await call('GET', `/open?versions&prefix=${key}`);
      const latest = xml.children.filter((node) => text(node, 'IsLatest') === 'true');
      t.like(latest, [{ name: 'DeleteMarker' }]);
      t.is((await call('GET', `${path}?versionId=${version}`)).text, 'hello');
      return texts(latest[0], 'VersionId')[0];
    };
    t.is((await call('PUT', `${path}?legal-hold`, { body: xmlOf('LegalHold(Status=ON)') })).status, 200);
    await swift('POST', path, { 'x-delete-after': '1' });
    clock.nowMs += 5000;
    t.is((await call('DELETE', '/open')).code, 'BucketNotEmpty');
    await call('DELETE', `${path}?versionId=${await expire()}`);
    await expire();
  }
});

test('a POST may add metadata to a locked version, but not change or drop what it has', async (t) => {
  const { call, swift, fresh } = await openRig(t);
  const { bucket } = await fresh();
  const path = `/${bucket}/sealed`;
  const kept = { 'content-type': 'a/b', 'content-encoding': 'identity' };
  const headers = { ...kept, 'x-amz-meta-key': 'k', 'x-amz-object-lock-legal-hold': 'ON' };
  await call('PUT', path, { headers, body: 'hello' });
  const same = { ...kept, 'x-object-meta-key': 'k' };
  const post = async (sent: Record<string, string>) => (await swift('POST', path, sent)).status;
  t.is(await post(kept), 409);
  for (const name of [...Object.keys(same), 'content-disposition'])
    t.is(await post({ ...same, [name]: 'c/d' }), 409, name);
  t.is(await post({ ...same, 'x-object-meta-more': '1' }), 202);
  t.is((await call('HEAD', path)).headers.get('x-amz-meta-key'), 'k');
  await call('PUT', `${path}?legal-hold`, { body: xmlOf('LegalHold(Status=OFF)') });
  t.is(await post({}), 202);
});

test('a version whose expiry has passed can be copied, and its restore hides nothing', async (t) => {
  const { call, swift, fresh, clock } = await openRig(t);
  const { bucket } = await fresh();
  const path = `/${bucket}/brief`;
  const id = (await swift('PUT', path, { 'x-delete-after': '9' }, 'old')).headers.get('x-object-version-id');
  const version = `${path}?version-id=${id}`;
  await swift('PUT', path, {}, 'new');
  await swift('COPY', version, { destination: 'open/early' });
  t.truthy((await swift('HEAD', '/open/early')).headers.get('x-delete-at'));
  clock.nowMs += 20_000;
  t.is((await swift('PUT', version)).status, 404);
  t.is((await call('GET', path)).text, 'new');
  for (const destination of ['/open/plain', path])
    for (const range of [{}, { range: 'bytes=0-2' }]) {
      t.is((await swift('COPY', version, { destination, ...range })).status, 201);
      t.is((await call('GET', destination)).text, 'old');
    }
});

test('a large object that may not be deleted keeps its segments', async (t) => {
  const { call, swift, fresh, policy } = await openRig(t);
  for (const obstacle of ['hold', 's3:DeleteObjectVersion', 's3:DeleteObject']) {
    const { bucket } = await fresh();
    const path = `/${bucket}/large`;
    const put = await swift('PUT', `${path}?multipart-manifest=put`, {}, '[{"path":"/open/plain"}]');
    if (obstacle === 'hold') await call('PUT', `${path}?legal-hold`, { body: xmlOf('LegalHold(Status=ON)') });
    else await policy(bucket, { Effect: 'Deny', Action: obstacle });
    const named =
      obstacle === 's3:DeleteObject' ? '' : `&version-id=${put.headers.get('x-object-version-id')}`;
    const report = await swift('DELETE', `${path}?multipart-manifest=delete${named}`);
    t.regex(report.text, /Number Deleted: 0\n.*large, 403 Forbidden/s, obstacle);
    t.is((await call('GET', path)).text, 'hello', obstacle);
  }
});
