/** A load balancer before the guests, which the runner asks through its floating IP. Needs `hasProvider`. */
import { provider } from '../network.ts';
import type { Rig } from '../rig.ts';
import { type Guests, page } from './guests.ts';
import type { Workload } from './workload.ts';

const neutron = '/network/v2.0';
export const balancers = '/load-balancer/v2/lbaas/loadbalancers';

/** A private network with a router to the runner's bridge. */
export const createNetworks = async ({ api, network: { subnet: prefix } }: Rig) => {
  const create = (kind: string, fields: object) => api.create(`${neutron}/${kind}s`, kind, fields);
  const external = await create('network', {
    'router:external': true,
    'provider:network_type': 'flat',
    'provider:physical_network': provider.name,
  });
  await create('subnet', {
    network_id: external.id,
    ip_version: 4,
    cidr: `${prefix}.0/24`,
    gateway_ip: `${prefix}.254`,
    enable_dhcp: false,
    allocation_pools: [{ start: `${prefix}.200`, end: `${prefix}.250` }],
  });
  const inner = await create('network', {});
  const subnet = await create('subnet', { network_id: inner.id, ip_version: 4, cidr: '10.5.0.0/24' });
  const router = await create('router', { external_gateway_info: { network_id: external.id } });
  await api.call('PUT', `${neutron}/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  return { networkId: inner.id, externalId: external.id };
};

export const openBalancer = async (
  { api }: Rig,
  guests: Guests,
  { networkId, externalId },
): Promise<Workload> => {
  const ports = await Promise.all(
    guests.all.map(async ({ id }) => (await api.call('GET', `${neutron}/ports?device_id=${id}`)).ports[0]),
  );
  await api.create(`${neutron}/security-group-rules`, 'security_group_rule', {
    security_group_id: ports[0].security_groups[0],
    direction: 'ingress',
    protocol: 'tcp',
  });
  const default_pool = {
    name: 'guests',
    protocol: 'HTTP',
    lb_algorithm: 'ROUND_ROBIN',
    members: ports.map(({ fixed_ips }) => ({ address: fixed_ips[0].ip_address, protocol_port: 80 })),
    healthmonitor: { type: 'TCP', delay: 10, timeout: 5, max_retries: 1 },
  };
  const { id, vip_port_id } = await api.create(balancers, 'loadbalancer', {
    vip_network_id: networkId,
    listeners: [{ protocol: 'HTTP', protocol_port: 80, default_pool }],
  });
  const { floating_ip_address } = await api.create(`${neutron}/floatingips`, 'floatingip', {
    floating_network_id: externalId,
    port_id: vip_port_id,
  });

  const step = async (): Promise<number> => {
    const text = await fetch(`http://${floating_ip_address}/`, { signal: AbortSignal.timeout(5_000) })
      .then((answer) => answer.text())
      .catch(() => '');
    return Number(text === page);
  };
  const verify = async (): Promise<void> => {
    await api.waitFor('the load balancer serves, with all members online', async (note) => {
      const { operating_status } = (await api.call('GET', `${balancers}/${id}`)).loadbalancer;
      note(operating_status);
      return operating_status === 'ONLINE' && step();
    });
  };
  await verify();
  return { name: 'load balancer requests', pauseMs: 3_000, step, verify };
};
