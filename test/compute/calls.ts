/** Short forms for tests of the API. */
import { untilStatus } from './cloud.ts';

/** Calls in one microversion with one token. `ok` throws unless the call succeeds, and gives the body. */
export const clientOf = (host, minor = 93, token = 'member:p1') => {
  const headers = { 'OpenStack-API-Version': `compute 2.${minor}` };
  const call = (method, path, body?) => host.call(method, `/v2.1${path}`, { token, headers, body });
  const ok = async (method, path, body?) => {
    const answer = await call(method, path, body);
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.text}`);
    return answer.body;
  };
  return {
    call,
    ok,
    get: (path) => ok('GET', path),
    status: async (method, path, body?) => (await call(method, path, body)).status,
    act: async (id, action) => (await call('POST', `/servers/${id}/action`, action)).status,
  };
};

export const serverBody = (cloud, fields = {}, hints = {}) => ({
  server: { name: 'one', imageRef: cloud.image.id, flavorRef: '42', networks: 'none', ...fields },
  'os:scheduler_hints': hints,
});

/** Creates a server without a network, and waits until it has the status. */
export const boot = async (
  host,
  cloud,
  fields = {},
  { hints = {}, status = 'ACTIVE', token = 'member:p1' } = {},
) => {
  const { server } = await clientOf(host, 93, token).ok('POST', '/servers', serverBody(cloud, fields, hints));
  return untilStatus(host, server.id, status, 'admin');
};

export const hostOf = (server) => server['OS-EXT-SRV-ATTR:host'];
