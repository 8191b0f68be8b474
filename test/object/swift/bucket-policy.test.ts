/** A bucket policy judges a Swift request as the S3 action that does the same. */
import test, { type ExecutionContext } from 'ava';
import { serveS3 } from '../s3/serve.ts';

const open = async (t: ExecutionContext) => {
  const s3 = await serveS3(t);
  await s3.call('PUT', '/reef');
  const status = async (method: string, path: string, headers = {}): Promise<number> =>
    (await fetch(`${s3.swift}/reef${path}`, { method, headers: { 'x-auth-token': 'member:p1', ...headers } }))
      .status;
  return {
    ...s3,
    status,
    async policy(Effect: string, Action: string, more = {}): Promise<void> {
      const Statement = { Effect, Action, Principal: '*', Resource: 'arn:aws:s3:::reef*', ...more };
      t.is((await s3.call('PUT', '/reef?policy', { body: JSON.stringify({ Statement }) })).status, 204);
    },
    async putVersion(headers = {}): Promise<string> {
      await status('POST', '', { 'x-versions-enabled': 'true' });
      return (await s3.call('PUT', '/reef/a', { headers })).headers.get('x-amz-version-id') ?? '';
    },
  };
};

for (const [path, wrong, right] of [
  ['/reef/a', 's3:PutObject', 's3:DeleteObject'],
  ['/reef', 's3:PutBucketAcl', 's3:DeleteBucket'],
] as const)
  test(`a bulk delete of ${path} by POST needs ${right}`, async (t) => {
    const { call, swift, policy } = await open(t);
    await call('PUT', path);
    const statusAfter = async (action: string): Promise<number> => {
      await policy('Allow', action);
      await fetch(`${swift}?bulk-delete`, { method: 'POST', body: path });
      return (await call('HEAD', path)).status;
    };
    t.is(await statusAfter(wrong), 200);
    t.is(await statusAfter(right), 404);
  });

for (const [method, headers, action, done] of [
  ['DELETE', {}, 's3:DeleteBucket', 204],
  ['POST', { 'x-container-read': '.r:*' }, 's3:PutBucketAcl', 204],
  ['PUT', { 'x-container-write': 'p2:*' }, 's3:PutBucketAcl', 202],
  ['POST', { 'x-versions-enabled': 'true' }, 's3:PutBucketVersioning', 204],
  ['POST', { 'x-versions-location': 'old' }, 's3:PutBucketVersioning', 204],
  ['PUT', { 'x-history-location': 'old' }, 's3:PutBucketVersioning', 202],
  ['POST', { 'x-remove-history-location': 'x' }, 's3:PutBucketVersioning', 204],
] as const)
  test(`a denial of ${action} holds for ${method} of a container with ${JSON.stringify(headers)}`, async (t) => {
    const { status, policy } = await open(t);
    await policy('Deny', action);
    t.is(await status(method, '', headers), 403);
    t.is(await status('POST', '', { 'x-container-meta-a': '1' }), 204);
    await policy('Deny', 's3:GetObject');
    t.is(await status(method, '', headers), done);
  });

test('a policy opens no container settings', async (t) => {
  const { status, policy } = await open(t);
  await policy('Allow', 's3:PutBucketAcl');
  t.is(await status('POST', '', { 'x-auth-token': 'member:p2', 'x-container-read': '.r:*' }), 403);
});

for (const [method, path, action, other, done] of [
  ['GET', '?versions', 's3:ListBucketVersions', 's3:ListBucket', 200],
  ['GET', '/a?version-id=ID', 's3:GetObjectVersion', 's3:GetObject', 200],
  ['PUT', '/a?version-id=ID', 's3:GetObjectVersion', 's3:GetObject', 201],
  ['DELETE', '/a?version-id=ID', 's3:DeleteObjectVersion', 's3:DeleteObject', 204],
  ['DELETE', '/a?version-id=null', 's3:DeleteObject', 's3:PutObject', 204],
] as const)
  test(`${method} ${path} is denied as ${action}, not as ${other}`, async (t) => {
    const { status, policy, putVersion } = await open(t);
    const asked = path.replace('ID', await putVersion());
    await putVersion();
    await policy('Deny', action);
    t.is(await status(method, asked), 403);
    await policy('Deny', other);
    t.is(await status(method, asked), done);
  });

test('conditions see the id and the tags of the version that is named', async (t) => {
  const { status, policy, putVersion } = await open(t);
  const secret = await putVersion({ 'x-amz-tagging': 'kind=secret' });
  const plain = await putVersion();
  for (const StringEquals of [{ 's3:VersionId': secret }, { 's3:ExistingObjectTag/kind': 'secret' }]) {
    await policy('Deny', 's3:GetObjectVersion', { Condition: { StringEquals } });
    t.is(await status('GET', `/a?version-id=${secret}`), 403);
    t.is(await status('GET', `/a?version-id=${plain}`), 200);
  }
});

test('a dynamic large object gives no segment that the policy denies', async (t) => {
  const { call, status, policy } = await open(t);
  await policy('Deny', 's3:GetObject', { Resource: 'arn:aws:s3:::reef/secret/*' });
  await status('PUT', '/large', { 'x-object-manifest': 'reef/se' });
  await call('PUT', '/reef/segment', { body: 'hello' });
  t.is((await call('GET', '/reef/large')).text, 'hello');
  await call('PUT', '/reef/secret/a', { body: 'private' });
  t.is(await status('GET', '/large'), 403);
  t.is((await call('GET', '/reef/large')).code, 'AccessDenied');
});

for (const [list, set, read] of [
  ['.r:*', 403, 403],
  ['*:*', 403, 403],
  ['p2:*', 204, 200],
] as const)
  test(`under a public access block, setting the ACL ${list} gets ${set} and using it ${read}`, async (t) => {
    const { call, status } = await open(t);
    await call('PUT', '/reef/a');
    t.is(await status('POST', '', { 'x-container-read': list }), 204);
    const flags = '<BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls>';
    await call('PUT', '/reef?publicAccessBlock', {
      body: `<PublicAccessBlockConfiguration>${flags}</PublicAccessBlockConfiguration>`,
    });
    t.is(await status('POST', '', { 'x-container-read': list }), set);
    t.is(await status('GET', '/a', { 'x-auth-token': 'member:p2' }), read);
  });
