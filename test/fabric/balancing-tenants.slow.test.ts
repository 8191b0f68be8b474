/** Load balancers of several projects on one host and one shared network. */
import ava from 'ava';
import { run } from '../../agent/base/command.ts';
import { inside } from '../../agent/fabric/system/command.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { ports } from '../../agent/network/model/collections.ts';
import { startSweeper } from '../../agent/network/service/sweeper.ts';
import { fakeRuntime } from '../fake/http.ts';
import { lacking, skipIf } from '../skip.ts';
import { testMembers } from '../table/network.ts';
import { until } from '../until.ts';
import { namesAt, openBalancerLab, waitMs } from './balancer-lab.ts';
import { notIsolated } from './box.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat', 'haproxy'));
const world = {};
ava.after.always(() => world.lab?.close());

const portConnections = 256;
const serves = (box, { at }, name) =>
  until(`${at} answers`, waitMs, async () => `${await namesAt(box, at, 1, 1)}` === name);

test("another project's server on a shared network gets no copy, and is served by the answering host", async (t) => {
  const lab = await openBalancerLab(3, { portConnections });
  world.lab = lab;
  const { id } = await lab.api.create('network', { shared: true }, 'admin');
  const shared = await lab.subnet('10.0.0.0/24', { network_id: id }, 'admin');
  const mine = await lab.balancer(shared, []);
  const placed = await until(
    'it has a standby',
    waitMs,
    async () => (await mine.placed()).every(Boolean) && mine.placed(),
  );
  const own = await lab.subnet('10.0.1.0/24');
  const a = await lab.guest('a', placed[0], [own]);
  await mine.setMembers([a.member(80, { subnet_id: own.id })]);
  const third = lab.hosts.find((host) => !placed.includes(host));
  // Its group lets in the shared subnet.
  const b = await lab.guest('b', third, [shared], 'member:b');
  await serves(b, mine, 'a');
  t.false(lab.namespaces().some(({ host, name }) => host === third && /^(balancer|source)-/.test(name)));
  // The copy is on both networks, but it is no router.
  await b.sh(`ip route add 10.0.1.0/24 via ${mine.vip_address}`);
  const arrived = await a.counter('udp dport 9');
  await b.sh(`echo | socat -u - UDP-SENDTO:${a.addresses[0]}:9`);
  await serves(b, mine, 'a');
  t.is(await arrived(), 0);
  Object.assign(world, { shared, mine, a, b, third });
});

test("a load balancer's connections are bounded, and leave room for another project's on the same source port", async (t) => {
  const { lab, shared, b, third } = world;
  const near = await lab.guest('near', third, [shared]);
  // Without port security, so that no limit of a guest's own port comes first.
  await lab.change(near.port.id, { portSecurity: false, securityGroupIds: [] });
  const greedy = await lab.balancer(shared, [near.member()]);
  const modest = await lab.balancer(shared, [b.member()], { token: 'member:b' });
  await Promise.all([serves(near, greedy, 'near'), serves(b, modest, 'b')]);
  const [copy, source] = [`balancer-${greedy.id}`, `source-${shared.id}`].map((name) =>
    lab.namespaces(name).find(({ host }) => host === third),
  );
  const flood = `for port in $(seq 1000 2999); do echo >/dev/udp/${near.addresses[0]}/$port; done`;
  await run(inside(copy, ['bash', '-c', flood]));
  const tracked = Number(await run(inside(source, ['cat', '/proc/sys/net/netfilter/nf_conntrack_count'])));
  t.true(tracked > portConnections / 2 && tracked < portConnections + 50, `${tracked} entries`);
  t.deepEqual(await namesAt(b, modest.at, 3), ['b', 'b', 'b']);
  Object.assign(world, { modest });
});

test('a load balancer that cannot be applied fails alone', async (t) => {
  const { lab, shared, mine, modest, a, b } = world;
  const broken = await lab.balancer(shared, [], { protocol: 'UDP' });
  const [host] = await broken.placed();
  const copy = lab.namespaces(`balancer-${broken.id}`).find((each) => each.host === host);
  // nftables now refuses its rules, since a map has another type.
  await run(
    inside(copy, ['nft', 'delete table inet flows; table inet flows { map flows { type mark : mark; }; }']),
  );
  const failed = await broken.setMembers([b.member(53)]);
  t.is(failed.provisioning_status, 'ERROR');
  t.deepEqual(
    host.fabric.problems().map(({ subject }) => subject),
    [{ type: 'load balancer', id: broken.id }],
  );
  t.is(
    (await mine.edit(`PUT /loadbalancers/${mine.id}`, { loadbalancer: { name: 'new' } })).provisioning_status,
    'ACTIVE',
  );
  await Promise.all([serves(b, mine, a.name), serves(b, modest, 'b')]);
  await run(inside(copy, ['nft', 'delete table inet flows']));
  await until(
    'it has recovered',
    waitMs,
    async () => (await lab.settled(broken.id)).provisioning_status === 'ACTIVE',
  );
  t.deepEqual(lab.problems(), []);
});

test('the source ports of a removed host are swept away, and those of the others stay', async (t) => {
  const { lab, third } = world;
  const sourceHosts = async () =>
    new Set(
      (await ports.all(lab.store.reader()))
        .filter(({ deviceOwner }) => deviceOwner.endsWith('_source'))
        .map(({ hostId }) => hostId),
    );
  t.true((await sourceHosts()).has(third.id));
  await third.powerOff();
  const [{ id }] = lab.hosts.filter((host) => host !== third);
  const members = {
    ...testMembers(id, [id]),
    get: (hostId) => (hostId === third.id ? undefined : { hostId }),
  };
  const sweeper = startSweeper(fakeRuntime(), members, lab.store, fixedFormats(8));
  t.teardown(sweeper.stop);
  await until('its ports are gone', waitMs, async () => {
    sweeper.poke();
    return !(await sourceHosts()).has(third.id);
  });
  t.is((await sourceHosts()).size, 2);
});
