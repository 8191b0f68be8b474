/** The Network API's shorthands, with a subnet for load balancers. */
import { startRequests } from '../network/requests.ts';

export const poolOf = (protocol, more = {}) => ({ protocol, lb_algorithm: 'ROUND_ROBIN', ...more });
export const memberAt = (address, more = {}) => ({ address, protocol_port: 80, ...more });
export const check = { type: 'HTTP', delay: 5, timeout: 3, max_retries: 1 };
export const serving = (members, protocol = 'TCP', more = {}) => ({
  listeners: [
    { protocol, protocol_port: 80, default_pool: poolOf(protocol, { name: 'web', members, ...more }) },
  ],
});

export const startBalancers = async (t) => {
  const net = await startRequests(t);
  const network = await net.lan();
  const balancer = (fields = {}, token?) =>
    net.create('loadbalancer', { vip_subnet_id: network.subnet.id, ...fields }, token);
  return { ...net, network, balancer };
};
