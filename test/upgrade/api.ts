/** The API calls of the tests with real agents. Nothing retries; a failure throws with its HTTP status as `code`. */
import { S3 } from '@aws-sdk/client-s3';

const send = async (host, token, method, path, body, headers = {}) => {
  const isBytes = body instanceof Uint8Array;
  const response = await fetch(host.apiUrl + path, {
    method,
    headers: {
      ...(token && { 'x-auth-token': token }),
      ...(body && { 'content-type': isBytes ? 'application/octet-stream' : 'application/json' }),
      ...headers,
    },
    body: isBytes ? body : JSON.stringify(body),
  });
  if (response.ok) return response;
  const message = `${method} ${path} at ${host.name}: ${response.status} ${await response.text()}`;
  throw Object.assign(new Error(message), { code: response.status });
};

/** Resolves with the parsed JSON, or else with the bytes. */
export const call = async (...request) => {
  const response = await send(...request);
  const bytes = Buffer.from(await response.arrayBuffer());
  return bytes.length > 0 && response.headers.get('content-type')?.includes('json')
    ? JSON.parse(bytes)
    : bytes;
};

/** Logs in to the project that has the user's name. */
export const login = async (host, { name, password }) => {
  const domain = { name: 'Default' };
  const identity = { methods: ['password'], password: { user: { name, password, domain } } };
  const auth = { identity, scope: { project: { name, domain } } };
  const response = await send(host, '', 'POST', '/identity/v3/auth/tokens', { auth });
  return { ...(await response.json()).token, token: response.headers.get('x-subject-token') };
};

const revokeToken = (host, token) =>
  call(host, token, 'DELETE', '/identity/v3/auth/tokens', undefined, { 'x-subject-token': token });

export const s3 = (host, { key }) =>
  new S3({
    endpoint: host.s3Url,
    region: 'RegionOne',
    forcePathStyle: true,
    maxAttempts: 1,
    credentials: { accessKeyId: key.access, secretAccessKey: key.secret },
  });

/** A user with a token, an S3 key, and a project and a bucket of the same name. */
export const addTenant = async (host, admin, name) => {
  const identity = (method, path, body) => call(host, admin, method, `/identity/v3${path}`, body);
  const password = `password of ${name}`;
  const { project } = await identity('POST', '/projects', { project: { name } });
  const { user } = await identity('POST', '/users', { user: { name, password } });
  const { roles } = await identity('GET', '/roles?name=member');
  await identity('PUT', `/projects/${project.id}/users/${user.id}/roles/${roles[0].id}`);
  const keys = `/users/${user.id}/credentials/OS-EC2`;
  const { credential: key } = await identity('POST', keys, { tenant_id: project.id });
  await s3(host, { key }).createBucket({ Bucket: name });
  const { token } = await login(host, { name, password });
  const container = `/object-store/v1/AUTH_${project.id}/${name}`;
  return { name, password, token, key, container, keyPath: `/identity/v3${keys}/${key.access}` };
};

/** Ends the tenant's token and S3 key. */
export const revoke = async (host, tenant) => {
  await call(host, tenant.token, 'DELETE', tenant.keyPath);
  await revokeToken(host, tenant.token);
};

export const checkAccess = async (t, host, tenant) => {
  const { catalog } = await login(host, tenant);
  t.true(catalog.some(({ type }) => type === 'compute'));
  const { flavors } = await call(host, tenant.token, 'GET', '/compute/v2.1/flavors');
  t.true(flavors.length > 0);
  const { Buckets } = await s3(host, tenant).listBuckets({});
  t.deepEqual(
    Buckets.map(({ Name }) => Name),
    [tenant.name],
  );
  await t.notThrowsAsync(s3(host, tenant).getBucketVersioning({ Bucket: tenant.name }));
};

export const checkRevoked = async (t, host, tenant) => {
  await t.throwsAsync(call(host, tenant.token, 'GET', '/compute/v2.1/flavors'), { code: 401 });
  await t.throwsAsync(s3(host, tenant).listBuckets({}), { name: 'InvalidAccessKeyId' });
};
