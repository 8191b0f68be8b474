/** Load balancers: one that is made whole, one on a port of its owner, UDP, cookies, and what must be refused. */
import { network } from '../../whole/tenants.ts';
import { differs } from '../compare.ts';
import { eventually } from '../observer.ts';
import { addNetwork, at } from './networks.ts';
import type { Episode } from './scene.ts';

const base = '/load-balancer/v2/lbaas';
const member = (last: number, more?) => ({ address: `10.0.0.${last}`, protocol_port: 80, ...more });
const check = { delay: 5, timeout: 2, max_retries: 2 };
const lb_algorithm = 'ROUND_ROBIN';

const runs = (turn, { id }, spec) =>
  eventually(turn, async () => {
    const copies = turn.cloud.site.boxes.flatMap(({ node }) => node.shared.get('kernel').copies ?? []);
    return differs(
      `the running load balancer ${id}`,
      spec,
      copies.find(({ balancer }) => balancer.id === id)?.balancer.spec,
    );
  });

export const wholeBalancer: Episode = async ({ api, me, turn, strangerId }) => {
  const [neutron, octavia] = [api(network, me), api(base, me)];
  const { on, subnet } = await addNetwork(neutron, '10.0.0.0/24');
  const vip = { vip_network_id: on.network_id, vip_address: '10.0.0.50' };
  await octavia.refuses(
    'loadbalancers',
    vip,
    { project_id: strangerId },
    { provider: 'other' },
    { vip_address: '10.9.0.1' },
  );
  const http = {
    http_method: 'HEAD',
    http_version: 1.1,
    domain_name: 'site.test',
    expected_codes: '200,204',
  };
  const session_persistence = { type: 'APP_COOKIE', cookie_name: 'red' };
  const default_pool = {
    name: 'web',
    protocol: 'HTTP',
    lb_algorithm,
    session_persistence,
    members: [member(5), member(6, { monitor_address: '10.0.0.7', weight: 0 })],
    healthmonitor: { type: 'HTTP', ...check, ...http },
  };
  const insert_headers = { 'X-Forwarded-For': 'true', 'X-Forwarded-Port': 'false' };
  const balancer = await octavia.make(
    'loadbalancers',
    { ...vip, listeners: [{ protocol: 'HTTP', protocol_port: 80, insert_headers, default_pool }] },
    { vip_subnet_id: subnet.id, listeners: [{ insert_headers }], pools: [{}] },
  );
  await runs(turn, balancer, {
    vipPort: { fixedIps: [{ address: vip.vip_address }] },
    listeners: [
      {
        poolId: balancer.pools[0].id,
        insertHeaders: ['X-Forwarded-For'],
        connectionLimit: null,
        allowedCidrs: null,
      },
    ],
    pools: [
      {
        persistence: { type: 'APP_COOKIE', cookieName: 'red' },
        members: [{ weight: 1, isBackup: false, monitorAddress: null }, { monitorAddress: '10.0.0.7' }],
        monitor: {
          fall: 3,
          http: {
            method: 'HEAD',
            path: '/',
            version: '1.1',
            domainName: 'site.test',
            expectedCodes: [
              [200, 200],
              [204, 204],
            ],
          },
        },
      },
    ],
  });
  const [pool, listener] = ['pool', 'listener'].map(($key) => ({
    $key,
    $url: `${$key}s/${balancer[`${$key}s`][0].id}`,
  }));
  const members = `${pool.$url}/members`;
  await octavia.has(`GET ${members}`, {
    members: ['ONLINE', 'DRAINING'].map((operating_status) => ({ operating_status })),
  });
  await octavia.refuses(
    members,
    member(9),
    member(50),
    { address: '127.0.0.1' },
    { address: '169.254.0.9' },
    { monitor_address: '127.0.0.1' },
    { weight: 257 },
  );
  await octavia.no(`PUT ${members}`, { members: [member(9), member(9)] });
  await octavia.ok(`PUT ${members}?additive_only=true`, {
    members: [member(9), member(5, { protocol_port: 81 })],
  });
  await octavia.has(`GET ${members}`, {
    members: [member(5), member(6), member(9), member(5, { protocol_port: 81 })],
  });
  await octavia.refuses(listener, {}, { allowed_cidrs: ['fd00::/8'] }, { insert_headers: { Other: 'true' } });
  await octavia.change(listener, { allowed_cidrs: ['10.0.0.0/8'], connection_limit: 5 }, { insert_headers });
  await octavia.change(
    listener,
    { allowed_cidrs: [], connection_limit: null, default_pool_id: null },
    { allowed_cidrs: null, connection_limit: -1 },
  );
  await runs(turn, balancer, { listeners: [{ poolId: null, allowedCidrs: null }], pools: [] });
  await octavia.shows(pool, { operating_status: 'OFFLINE' });
};

export const udpBalancer: Episode = async ({ api, me, turn }) => {
  const [neutron, octavia] = [api(network, me), api(base, me)];
  const { on } = await addNetwork(neutron, '10.0.0.0/24');
  const port = await neutron.make('ports', { ...on, ...at('10.0.0.50') });
  const balancer = await octavia.make(
    'loadbalancers',
    { vip_port_id: port.id },
    { vip_address: '10.0.0.50' },
  );
  await octavia.refuses('loadbalancers', { vip_port_id: port.id });
  await neutron.refuses(
    port,
    {},
    at('10.0.0.51'),
    { security_groups: port.security_groups },
    { admin_state_up: false },
  );
  const [of, parent] = [
    { loadbalancer_id: balancer.id },
    { loadbalancer_id: undefined, listener_id: undefined, pool_id: undefined },
  ];
  const tcp = await octavia.make('listeners', { ...of, protocol: 'TCP', protocol_port: 53 }, parent);
  const udp = await octavia.make('listeners', { ...of, protocol: 'UDP', protocol_port: 53 }, parent);
  await octavia.refuses(tcp, { insert_headers: { 'X-Forwarded-For': 'true' } });
  const fields = { listener_id: udp.id, protocol: 'UDP', lb_algorithm };
  const cookies = { session_persistence: { type: 'HTTP_COOKIE' } };
  await octavia.refuses(
    'pools',
    fields,
    { protocol: 'TCP' },
    { listener_id: tcp.id },
    { lb_algorithm: 'LEAST_CONNECTIONS' },
    cookies,
    { listener_id: tcp.id, protocol: 'TCP', ...cookies },
  );
  const pool = await octavia.make(
    'pools',
    { ...fields, session_persistence: { type: 'SOURCE_IP', persistence_timeout: 9 } },
    parent,
  );
  await octavia.refuses('pools', fields);
  const monitor = { pool_id: pool.id, type: 'UDP-CONNECT', ...check };
  await octavia.refuses(
    'healthmonitors',
    monitor,
    { delay: 2 },
    { url_path: '/' },
    { type: 'HTTP', expected_codes: '204-200' },
  );
  await runs(turn, balancer, {
    listeners: [
      { protocol: 'TCP', poolId: null },
      { protocol: 'UDP', poolId: pool.id },
    ],
    pools: [{ persistence: { timeoutSeconds: 9 } }],
  });
  await octavia.ok(`DELETE ${balancer.$url}?cascade=true`);
  await neutron.shows(port, { device_id: '', device_owner: '', security_groups: port.security_groups });
  await neutron.ok(`DELETE ${port.$url}`);
};
