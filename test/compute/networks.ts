/** Sets up networks for Compute's tests through the Network API. */
import { callApi, createServer, startCloud, untilStatus } from './cloud.ts';

export const neutron = async (host, method, path, body?, token = 'member:p1') => {
  const answer = await callApi(`${host.url}/network/v2.0/${path}`, method, { body, token });
  if (answer.status >= 400) throw new Error(`${method} ${path}: ${answer.text}`);
  return Object.values(answer.body)[0];
};

export const addNetwork = async (host, network, subnet, token?) => {
  const { id } = await neutron(host, 'POST', 'networks', { network }, token);
  await neutron(host, 'POST', 'subnets', { subnet: { network_id: id, ip_version: 4, ...subnet } }, token);
  return id;
};

export const serverPorts = async (host) =>
  (await neutron(host, 'GET', 'ports')).filter((port) => port.device_owner.startsWith('compute:'));

/** One host with a data plane, and the external network `public`. */
export const startNetworkedCloud = async (t) => {
  const cloud = await startCloud(t);
  const host = await cloud.addHost('one', { hasFabric: true });
  const external = { name: 'public', 'router:external': true, is_default: true };
  await addNetwork(host, external, { cidr: '203.0.113.0/24' }, 'admin:p0');
  return {
    cloud,
    host,
    boot: async (extra = {}) => untilStatus(host, await createServer(host, cloud, extra), 'ACTIVE'),
    act: async (id, body) => (await host.call('POST', `/v2.1/servers/${id}/action`, { body })).status,
    nicsOf: async (id) => (await host.hypervisor.definition(id)).nics.map((nic) => nic.id),
  };
};
