/** Each dictionary of Compute and Block Storage, with each key that every object has: it is stored as given, or refused. */
import test from 'ava';
import { allRoutes } from '../../../proto/rest/catalog.ts';
import { withOneAgent } from './one-agent.ts';
import { admin, isOk } from './site.ts';
import { addCommons, compute, must, read, volume } from './tenants.ts';

const keys = [
  'plain',
  ...Object.getOwnPropertyNames(Object.prototype),
  'prototype',
  'toJSON',
  'then',
  'length',
];
const itemRoutes = allRoutes.filter(
  ({ api, method, path }) =>
    ['compute', 'volume'].includes(api) && method === 'GET' && path.endsWith('/:key'),
);

/** By the first segment of their paths. */
const makeOwners = async (cloud): Promise<Record<string, string>> => {
  const make = async (path: string, kind: string, fields: object, status?: string): Promise<string> => {
    const { id } = (await must(cloud, 'POST', path, { [kind]: fields }))[kind];
    await cloud.until(
      `a ${kind}`,
      async () => (await read(cloud, admin, `${path}/${id}`))[kind].status === status,
    );
    return id;
  };
  const { imageId } = await addCommons(cloud);
  const server = { name: 'vm', imageRef: imageId, flavorRef: 'small', networks: 'none' };
  const volumes = await make(`${volume}/volumes`, 'volume', { size: 1 }, 'available');
  return {
    volumes,
    images: imageId,
    flavors: 'large',
    servers: await make(`${compute}/servers`, 'server', server, 'ACTIVE'),
    snapshots: await make(`${volume}/snapshots`, 'snapshot', { volume_id: volumes }, 'available'),
    types: await make(`${volume}/types`, 'volume_type', { name: 'other' }),
  };
};

test('dictionaries: a key is absent, stored as given or refused, whatever its name', async (t) => {
  const faults: string[] = [];
  await withOneAgent(async (cloud) => {
    const owners = await makeOwners(cloud);
    for (const { api, path } of itemRoutes) {
      const [kind, , name] = path.split('/').slice(-4);
      const base = `${{ compute, volume }[api]}/${kind}/${owners[kind]}/${name}`;
      const field = name.replace('os-', '');
      const headers = { 'openstack-api-version': 'compute 2.1' };
      const call = (method: string, end: string, body?: object) =>
        cloud.site.call(admin, method, base + end, body, { headers });
      const shown = async (key: string) => {
        const [all, one] = [await call('GET', ''), await call('GET', `/${key}`)];
        const isListed = Object.hasOwn(all.json[field], key);
        return `${isListed && all.json[field][key]} ${one.status} ${one.text.includes('"value"')}`;
      };
      for (const key of keys)
        for (const method of ['POST', 'PUT']) {
          const expect = (what: string, found: unknown, wanted: unknown) =>
            found === wanted || faults.push(`${path} with ${key}, ${what}: ${found}`);
          const [entry, before] = [{ [key]: 'value' }, (await call('GET', '')).text];
          expect('absent', await shown(key), 'false 404 false');
          expect('deletion of none', (await call('DELETE', `/${key}`)).status, 404);
          const set = await (method === 'POST'
            ? call(method, '', { [field]: entry })
            : call(method, `/${key}`, field === 'metadata' ? { meta: entry } : entry));
          if (key === '__proto__') expect(method, set.status, 400);
          else {
            expect(`after ${method}`, await shown(key), 'value 200 true');
            expect('deletion', isOk(await call('DELETE', `/${key}`)), true);
          }
          expect('in the end', (await call('GET', '')).text, before);
        }
    }
  });
  t.deepEqual(faults, []);
  t.true(itemRoutes.length >= 6);
});
