/** Makes requests as gophercloud v2 does: its login, its version discovery, its paging and the statuses that it accepts. */
import { Agent, fetch } from 'undici';
import { checkGoTypes } from './go-types.ts';

const usualStatuses = { GET: [200], POST: [201, 202], PUT: [200], DELETE: [202, 204] };

/** The major version that is looked for, and what is added to the catalog's URL. */
const services = {
  compute: [2, ''],
  'block-storage': [3, ''],
  image: [2, 'v2/'],
  network: [2, 'v2.0/'],
  'load-balancer': [2, 'v2.0/lbaas/'],
};

export const orMissing = (error) => {
  if (error.status !== 404) throw error;
};

/** `global` is the section of cloud.conf, and `ca` the content of its ca-file. */
export const logIn = async (global, ca) => {
  const dispatcher = new Agent({ connect: { ca } });
  /** Every request that was not a GET, for the check that a second pass changes nothing. */
  const changes = [];
  let token = null;

  const send = async (method, url, body, { statuses = usualStatuses[method], headers } = {}) => {
    if (method !== 'GET') changes.push(`${method} ${new URL(url).pathname}`);
    const response = await fetch(url, {
      method,
      dispatcher,
      headers: {
        accept: 'application/json',
        ...(token && { 'x-auth-token': token }),
        ...(body && { 'content-type': 'application/json' }),
        ...headers,
      },
      body: body && JSON.stringify(body),
    });
    const [text, { status }] = [await response.text(), response];
    if (!statuses.includes(status))
      throw Object.assign(new Error(`${method} ${url}: ${status} ${text}`), { status });
    token ??= response.headers.get('x-subject-token');
    const answer = text ? JSON.parse(text) : {};
    checkGoTypes(answer);
    return answer;
  };

  const tokensUrl = `${global['auth-url']}/auth/tokens`;
  const application_credential = {
    id: global['application-credential-id'],
    secret: global['application-credential-secret'],
  };
  const login = await send('POST', tokensUrl, {
    auth: { identity: { methods: ['application_credential'], application_credential } },
  });

  const versionsAt = async (url) => {
    const { version, versions = [version] } = await send('GET', url, undefined, { statuses: [200, 300] });
    for (const { id, status } of versions)
      if (!/^v\d+(\.\d+)?$/.test(id) || !/^(current|stable|supported|deprecated)$/i.test(status))
        throw new Error(`Go cannot parse the version ${id} ${status} at ${url}`);
    return versions;
  };

  const open = async (type) => {
    const [major, suffix] = services[type];
    const endpoint = login.token.catalog
      .find((service) => service.type === type)
      ?.endpoints.find((each) => each.interface === 'public' && each.region === global.region);
    if (!endpoint) throw new Error(`The catalog has no ${type} in ${global.region}`);
    const root = endpoint.url.replace(/\/?$/, '/');
    const inUrl = /\/(v[\d.]+)\//.exec(new URL(root).pathname)?.[1];
    const ids = inUrl ? [inUrl] : (await versionsAt(root)).map(({ id }) => id);
    if (!ids.some((id) => Number.parseInt(id.slice(1), 10) === major))
      throw new Error(`${root} has no version ${major}`);

    const at = (microversion) => {
      const name = type === 'compute' ? type : 'volume';
      const headers = microversion && { 'openstack-api-version': `${name} ${microversion}` };
      const call = (method) => (path, body, statuses) =>
        send(method, root + suffix + path, body, { statuses, headers });
      return {
        at,
        versions: () => versionsAt(root),
        ...{ get: call('GET'), post: call('POST'), put: call('PUT'), delete: call('DELETE') },
        /** All pages. A filter's value may be a list. */
        async list(path, filters = {}) {
          const pairs = Object.entries(filters).flatMap(([key, value]) =>
            [value].flat().map((v) => [key, v]),
          );
          const items = [];
          for (
            let url = `${root}${suffix}${path}${pairs.length ? `?${new URLSearchParams(pairs)}` : ''}`;
            url;
          ) {
            const page = await send('GET', url, undefined, { headers });
            const key = Object.keys(page).find(
              (each) => Array.isArray(page[each]) && !each.endsWith('links'),
            );
            items.push(...page[key]);
            url = page[key].length > 0 && page[`${key}_links`]?.find(({ rel }) => rel === 'next')?.href;
          }
          return items;
        },
      };
    };
    return at(undefined);
  };

  return {
    open,
    projectId: login.token.project.id,
    validateToken: () => send('GET', tokensUrl, undefined, { headers: { 'x-subject-token': token } }),
    /** The changes that `work` asked for. */
    async changesOf(work) {
      const before = changes.length;
      await work();
      return changes.slice(before);
    },
    close: () => dispatcher.close(),
  };
};
