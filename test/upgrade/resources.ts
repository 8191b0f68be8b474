/** Networks, ports, volumes and key pairs of a tenant, which the upgrade to format 6 moves to wide tables. */
import { until } from '../until.ts';
import { retrying } from './agents.ts';
import { call } from './api.ts';

const paths = {
  network: '/network/v2.0/networks',
  subnet: '/network/v2.0/subnets',
  port: '/network/v2.0/ports',
  volume: '/volume/v3/volumes',
};

/** So that the load meets no quota. */
const liftQuotas = async (host, admin, { container }) => {
  const [, project] = container.match(/AUTH_(\w+)/);
  await call(host, admin, 'PUT', `/network/v2.0/quotas/${project}`, { quota: { port: -1 } });
  await call(host, admin, 'PUT', `/volume/v3/os-quota-sets/${project}`, { quota_set: { volumes: -1 } });
};

export const addResources = async (host, admin, tenant) => {
  const { token } = tenant;
  await liftQuotas(host, admin, tenant);
  const isThere = new Map();
  const create = async (through, kind, fields) => {
    const { id } = (await call(through, token, 'POST', paths[kind], { [kind]: fields }))[kind];
    isThere.set(id, true);
    return id;
  };
  const list = async (through, kind) => (await call(through, token, 'GET', paths[kind]))[`${kind}s`];
  const network_id = await create(host, 'network', {});
  await create(host, 'subnet', { network_id, ip_version: 4, cidr: '10.6.0.0/20' });
  await call(host, token, 'POST', '/compute/v2.1/os-keypairs', { keypair: { name: 'kept' } });
  let rounds = 0;

  const resources = {
    /** Adds a port, and deletes every second one through another host. Now and then it adds a volume. */
    async round(writer, reader) {
      if (rounds++ % 8 === 0) await create(writer, 'volume', { size: 1 });
      const id = await create(writer, 'port', { network_id });
      if (rounds % 2 === 1) return;
      isThere.delete(id);
      await call(reader, token, 'DELETE', `${paths.port}/${id}`);
      isThere.set(id, false);
    },
    async check(t, through) {
      const lists = await Promise.all(Object.keys(paths).map((kind) => list(through, kind)));
      const ids = lists.flat().map(({ id }) => id);
      t.deepEqual(
        [...isThere].filter(([id, wanted]) => ids.includes(id) !== wanted),
        [],
      );
      const ports = (await list(through, 'port')).filter((port) => port.network_id === network_id);
      const addresses = ports.flatMap((port) => port.fixed_ips.map((ip) => ip.ip_address));
      t.is(new Set(addresses).size, addresses.length);
      await until('all volumes are available', retrying, async () => {
        const { volumes } = await call(through, token, 'GET', `${paths.volume}/detail`);
        return volumes.every(({ status }) => status === 'available');
      });
      t.is((await call(through, token, 'GET', '/compute/v2.1/os-keypairs/kept')).keypair.name, 'kept');
    },
  };
  await resources.round(host, host);
  return resources;
};
