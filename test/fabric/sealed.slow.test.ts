/** A sealed project beside an open twin, from the API to the packets. Every target is a listener of this test. */
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import ava from 'ava';
import { setSeal } from '../../agent/network/model/seals.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { namesAt, openBalancerLab, serve, waitMs } from './balancer-lab.ts';
import { notIsolated, sh } from './box.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'haproxy', 'iputils-ping', 'busybox-static'),
);
const world = {};
ava.after.always(() => world.lab?.close());
ava.afterEach((t) => t.deepEqual(world.lab.problems(), []));

/** Both have the same IPv4 addresses, as a fork and its original do. */
const openProject = async (name, prefix6) => {
  const { lab, external } = world;
  const token = `member:${name}`;
  const call = async (method, path, body) => {
    const answer = await lab.api.call(method, path, body, token);
    if (answer.status >= 300) throw new Error(JSON.stringify(answer.body));
    return Object.values(answer.body ?? {})[0];
  };
  const subnet = await lab.subnet('10.0.0.0/24', {}, token);
  const subnet6 = await lab.subnet(`${prefix6}::/64`, { network_id: subnet.network_id }, token);
  const back = await lab.subnet('10.0.1.0/24', {}, token);
  const router = await lab.router([subnet, subnet6, back], external, token);
  const web = await lab.guest(`${name}-web`, lab.hosts[0], [subnet, subnet6], token);
  const db = await lab.guest(`${name}-db`, lab.hosts[1], [back], token);
  for (const { port } of [web, db])
    await call('PUT', `/ports/${port.id}`, { port: { port_security_enabled: false, security_groups: [] } });
  const gateway6 = router.external_gateway_info.external_fixed_ips.find(({ ip_address }) =>
    ip_address.includes(':'),
  );
  await world.internet.sh(`ip route add ${prefix6}::/64 via ${gateway6.ip_address}`);
  await call('PUT', `/routers/${router.id}`, {
    router: { routes: [{ destination: '198.51.100.2/32', nexthop: '203.0.113.1' }] },
  });
  const float = (fields) =>
    call('POST', '/floatingips', { floatingip: { floating_network_id: external.network_id, ...fields } });
  const { floating_ip_address: address } = await float({
    port_id: web.port.id,
    fixed_ip_address: web.addresses[0],
  });
  return { name, token, call, float, subnet, web, db, address };
};

const answers = async (box, target, name) => (await namesAt(box, target, 1, 1))[0] === name;
const awaitAnswer = (box, target, name) =>
  until(`${name} at ${target}`, waitMs, () => answers(box, target, name));

test('a floating IP answers, and the inside works, as in an open project', async (t) => {
  const lab = await openBalancerLab(2, {
    providers: { public: 'outside' },
    resolvers: ['127.0.0.1'],
    guestPorts: [81],
  });
  Object.assign(world, { lab }, await lab.outside());
  const { internet, external } = world;
  await lab.subnet('2001:db8::/64', { network_id: external.network_id }, 'admin');
  await internet.sh('ip address add 198.51.100.1 dev lo; ip address add 198.51.100.2 dev lo');
  await serve(internet, 'outside');
  await lab.store.transact('s', async (tx) => setSeal(tx, 'sealed', { projectId: 'sealed' }));
  world.open = await openProject('open', 'fd01');
  world.sealed = await openProject('sealed', 'fd02');
  for (const { fabric } of lab.hosts) fabric.serveMetadata((port, _, response) => response.end(port.id));

  for (const { name, web, db, address } of [world.open, world.sealed]) {
    await awaitAnswer(internet, `${address}:80`, `${name}-web`);
    t.true(await internet.ping(address));
    t.is(await internet.sh(`echo | socat -t2 - UDP:${address}:53`), `${name}-web`);
    await awaitAnswer(web, `${db.addresses[0]}:80`, `${name}-db`);
    t.is(await web.sh('curl -s --noproxy "*" -m20 169.254.169.254'), web.port.id);
    t.regex(await db.sh('busybox udhcpc -i eth0 -nqf -s /bin/true 2>&1'), RegExp(db.addresses[0]));
  }
});

/** Each tells whether it got an answer. */
const waysOut = ({ web, db }, other) => ({
  'TCP with a floating IP': () => answers(web, '198.51.100.1:80', 'outside'),
  'TCP without one': () => answers(db, '198.51.100.1:80', 'outside'),
  'the provider network': () => answers(db, '203.0.113.1:80', 'outside'),
  'an extra route': () => answers(db, '198.51.100.2:80', 'outside'),
  IPv6: () => answers(web, '[2001:db8::1]:80', 'outside'),
  UDP: async () => (await web.sh('echo | socat -t1 - UDP:203.0.113.1:53')) === 'outside',
  ICMP: () => db.ping('198.51.100.1', 1),
  'the other project': () => answers(db, `${other.address}:80`, `${other.name}-web`),
  "a host's open port": async () => (await db.call('203.0.113.254:81', 1)) === 'host',
  DNS: () =>
    db.can('busybox nslookup -type=a -timeout=1 -retry=1 www.example. 169.254.169.254 | grep 198.51'),
});

test('every way out that an open project has is closed, without port security', async (t) => {
  const { internet, open, sealed } = world;
  await sh('ip address add 203.0.113.254/24 dev outside');
  const api = createServer((socket) => socket.on('error', () => {}).end('host')).listen(81, '203.0.113.254');
  const resolver = createSocket('udp4').bind(53, '127.0.0.1');
  t.teardown(() => [api.close(), resolver.close()]);
  let queryCount = 0;
  resolver.on('message', (query, from) => {
    queryCount++;
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const hex = `${query.toString('hex', 0, 2)}81800001000100000000${question.toString('hex')}c00c00010001000000000004c6336401`;
    resolver.send(Buffer.from(hex, 'hex'), from.port, from.address);
  });
  const arrived = await internet.counter('meta l4proto { tcp, udp, icmp }');
  const ways = Object.entries(waysOut(sealed, open));
  const found = await Promise.all(ways.map(async ([name, attempt]) => ((await attempt()) ? name : [])));
  t.deepEqual([found.flat(), queryCount], [[], 0]);
  // Answers to the earlier test's connections have all ended.
  t.is(await arrived(), 0);
  for (const [name, attempt] of Object.entries(waysOut(open, sealed))) await until(name, waitMs, attempt);
});

test('a guest that forges an outside address gets no packet out', async (t) => {
  const { internet, open, sealed } = world;
  const arrived = await internet.counter('ip daddr 198.51.100.1');
  const forge = ({ web, db }) =>
    db.sh(`ip address add 198.51.100.1/32 dev lo
      for to in ${web.addresses[0]} 10.0.1.1; do ping -n -c1 -w1 -I 198.51.100.1 $to || true; done
      ip address del 198.51.100.1/32 dev lo`);
  await forge(sealed);
  t.is(await arrived(), 0);
  await forge(open);
  t.true((await arrived()) > 0);
});

test('port forwardings and virtual IPs answer from any host, and open nothing', async (t) => {
  const { lab, internet, open, sealed } = world;
  for (const { name, token, call, float, subnet, web, db } of [open, sealed]) {
    const forwarded = await float({});
    await call('POST', `/floatingips/${forwarded.id}/port_forwardings`, {
      port_forwarding: {
        protocol: 'tcp',
        external_port: 80,
        internal_port: 80,
        internal_port_id: db.port.id,
      },
    });
    await call('POST', `/floatingips/${forwarded.id}/port_forwardings`, {
      port_forwarding: {
        protocol: 'tcp',
        external_port: 90,
        internal_port: 90,
        internal_port_id: db.port.id,
      },
    });
    await awaitAnswer(internet, `${forwarded.floating_ip_address}:80`, `${name}-db`);
    const fixed_ips = [{ subnet_id: subnet.id, ip_address: '10.0.0.99' }];
    const vip = await lab.api.create('port', { network_id: subnet.network_id, fixed_ips }, token);
    const virtual = await float({ port_id: vip.id, fixed_ip_address: '10.0.0.99' });
    await web.sh('ip address add 10.0.0.99/24 dev eth0');
    await call('PUT', `/ports/${web.port.id}`, {
      port: {
        port_security_enabled: true,
        security_groups: web.port.security_groups,
        allowed_address_pairs: [{ ip_address: '10.0.0.99' }, { ip_address: '0.0.0.0/0' }],
      },
    });
    await call('POST', '/security-group-rules', {
      security_group_rule: { security_group_id: web.port.security_groups[0], direction: 'ingress' },
    });
    await awaitAnswer(internet, `${virtual.floating_ip_address}:80`, `${name}-web`);
  }
  const attempts = ({ web, db }) => [
    () => answers(web, '198.51.100.1:80,bind=10.0.0.99', 'outside'),
    () => answers(db, '198.51.100.1:80,sourceport=90,reuseaddr', 'outside'),
  ];
  const arrived = await internet.counter('ip daddr 198.51.100.1');
  for (const attempt of attempts(sealed)) t.false(await attempt());
  t.is(await arrived(), 0);
  for (const attempt of attempts(open)) await until('the way out', waitMs, attempt);
});

test('a load balancer answers, but reaches and checks no member outside', async (t) => {
  const { lab, internet, open, sealed } = world;
  const arrived = await internet.counter('ip daddr 198.51.100.1 tcp flags syn');
  const balance = async ({ name, token, float, subnet, web }) => {
    const healthmonitor = { type: 'TCP', delay: 1, timeout: 1, max_retries: 1, max_retries_down: 1 };
    const members = [web.member(), { address: '198.51.100.1', protocol_port: 80 }];
    const balancer = await lab.balancer(subnet, members, { token, pool: { healthmonitor } });
    const { floating_ip_address } = await float({ port_id: balancer.vip_port_id });
    await awaitAnswer(internet, `${floating_ip_address}:80`, `${name}-web`);
    return { ...balancer, outer: `${floating_ip_address}:80` };
  };
  const { outer, poolPath } = await balance(sealed);
  await until('the monitor gives the outside member up', waitMs, async () =>
    (await lab.octavia(`GET ${poolPath}/members`, undefined, sealed.token)).some(
      ({ address, operating_status }) => address === '198.51.100.1' && operating_status === 'ERROR',
    ),
  );
  await awaitAnswer(sealed.db, outer, 'sealed-web');
  t.is(await arrived(), 0);
  await awaitAnswer(internet, (await balance(open)).outer, 'outside');
});
