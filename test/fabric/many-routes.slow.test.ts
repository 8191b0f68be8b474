/** A router as Kubernetes' route controller leaves it: one route and one address pair for each node's pods. */
import ava from 'ava';
import { routerRoutesMax } from '../../proto/rest/network/bodies.ts';
import { lacking, skipIf } from '../skip.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, rule, subnet, withoutAudits } from './lab.ts';

const test = skipIf(
  ava.serial,
  notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'iputils-ping'),
);
const world = {};
ava.after.always(() => world.lab?.close());
ava.afterEach((t) =>
  t.deepEqual(
    Object.values(world.lab.hosts).flatMap((host) => host.problems()),
    [],
  ),
);

const podsOf = (node) => `100.${64 + (node >> 8)}.${node & 255}`;
const inRouter = (hostId, script) => world.lab.inRouter(hostId, world.router, script);

test('pods reach each other across hosts through 1,000 routes, and the router tracks none of it', async (t) => {
  await sh('ip link add outside up type bridge');
  const lab = await openLab(['a', 'b'], { providers: { public: 'outside' }, runtime: withoutAudits() });
  world.lab = lab;
  const { internet, external } = await lab.outside();
  const network = lab.network([subnet('10.0.0.0/21'), subnet('fd00::/64')]);
  const router = lab.router([network], external, ['203.0.113.10']);
  const paths = Array.from({ length: 30 }, (_, at) => [
    { destination: '10.9.0.0/16', nexthop: `10.0.7.${at + 1}` },
    { destination: 'fd09::/64', nexthop: `fd00::7:${at + 1}` },
  ]).flat();
  const nodes = Array.from({ length: routerRoutesMax - paths.length - 2 }, (_, node) => ({
    destination: `${podsOf(node)}.0/24`,
    nexthop: `10.0.${Math.floor(node / 250)}.${2 + (node % 250)}`,
  }));
  // The first covers the external network and the second, which lead outside.
  const overlapping = [
    { destination: '192.0.0.0/2', nexthop: '10.0.7.1' },
    { destination: '198.51.100.0/24', nexthop: '203.0.113.1' },
  ];
  router.routes = [...nodes, ...paths, ...overlapping];
  lab.topology.rules.nodes = [rule('egress'), rule('ingress', { remoteGroupId: 'nodes' })];
  lab.topology.groupAddresses.nodes = nodes.flatMap(Object.values);
  const start = async (hostId, node) => {
    const macAddress = `fa:16:3e:00:01:0${node % 10}`;
    const guest = await lab.guest(hostId, network, [nodes[node].nexthop], {
      macAddress,
      securityGroupIds: ['nodes'],
      addressPairs: [{ address: nodes[node].destination, macAddress }],
    });
    await guest.sh(`ip address add ${podsOf(node)}.7 dev lo`);
    await guest.listen(80);
    return guest;
  };
  const [first] = [await start('a', 0), await start('a', 1), await start('b', 249)];
  Object.assign(world, { router, first });
  await lab.sync();

  for (const node of [1, 249]) {
    t.is(await first.call(`${podsOf(node)}.7:80,bind=${podsOf(0)}.7`), `${podsOf(0)}.7`);
    t.is(await first.call(`${podsOf(node)}.7:80`), '10.0.0.2');
  }
  for (const hostId of ['a', 'b'])
    t.is(await inRouter(hostId, 'cat /proc/sys/net/netfilter/nf_conntrack_count'), '0');

  await internet.sh('ip address add 198.51.100.1 dev lo');
  await internet.listen(80);
  for (const address of ['203.0.113.1', '198.51.100.1'])
    t.is(await first.call(`${address}:80,bind=${podsOf(0)}.7`), '203.0.113.100');
});

test('the audit finds nothing in 1,000 routes, and then the one that is missing', async (t) => {
  const { lab, router, first } = world;
  t.deepEqual(await lab.hosts.a.audit(), []);
  await inRouter('a', `ip route delete ${podsOf(249)}.0/24`);
  t.deepEqual(await lab.hosts.a.audit(), [`router-${router.id}`]);
  t.true(await first.ping(`${podsOf(249)}.7`));
});
