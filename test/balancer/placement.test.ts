/** Which hosts answer for a load balancer, run a copy of it, and get addresses for that. */
import test from 'ava';
import { reportKey } from '../../agent/balancer/collections.ts';
import { openBalancers } from '../../agent/balancer/open-balancers.ts';
import { placements, setPlacement } from '../../agent/balancer/placement.ts';
import { openFollower } from '../../agent/fabric/follower.ts';
import { emptyState } from '../../agent/fabric/state.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { hostId } from '../membership/fake-network.ts';
import { absent, idsOf, provider } from '../network/requests.ts';
import { testMembers } from '../table/network.ts';
import { until } from '../until.ts';
import { memberAt, serving, startBalancers } from './requests.ts';

const [self, ...hosts] = [0, 1, 2, 3, 4].map(hostId);
const [a, b, c, d] = hosts;

const start = async (t) => {
  const net = await startBalancers(t);
  const { store, service } = net;
  for (const host of hosts) await net.publish(host);
  // Only this host is listed, so it has all shards.
  const members = { ...testMembers(self, [self, ...hosts]), list: () => [{ hostId: self }] };
  const time = { nowMs: 1_000_000, timers: new Set() };
  const runtime = {
    ...net.runtime,
    clock: { monotonicMs: () => time.nowMs },
    timers: { after: (_ms, work) => time.timers.add(work) && (() => time.timers.delete(work)) },
  };
  const placer = openBalancers({
    runtime,
    members,
    store,
    formats: fixedFormats(),
    onChange: service.onChange,
  });
  t.teardown(placer.stop);
  const rested = () => until('the placer rests', () => time.timers.size > 0);
  return {
    ...net,
    members,
    placer,
    time,
    place: ({ id, vip_network_id: networkId }, hostId, standbyId = null) =>
      store.transact(id, (tx) => setPlacement(tx, id, { id, networkId, hostId, standbyId })),
    /** The answering host and the standby. If time passes, the placer's period ends. */
    async placed({ id }, afterMs = 0) {
      await rested();
      time.nowMs += afterMs;
      for (const work of afterMs ? [...time.timers] : []) if (time.timers.delete(work)) work();
      await rested();
      const found = await placements.get(store.reader(), id);
      return found && [found.hostId, found.standbyId];
    },
  };
};

test('the placer prefers live hosts, then those with an address, then those with a server', async (t) => {
  for (const [addressed, near, suspect] of [
    [a, b, c],
    [d, c, b],
    [b, d, a],
  ]) {
    const { balancer, network, topology, plug, members, placer, placed } = await start(t);
    const first = await balancer();
    for (const host of [addressed, suspect]) await topology.ensureSourcePort(network.subnet.id, host);
    await plug({ networkId: network.id }, { hostId: near });
    members.set(suspect, 'suspect');
    placer.start();
    t.deepEqual(await placed(first), [addressed, near]);
    t.deepEqual(await placed(await balancer()), [addressed, near]);
  }
});

test('the placer leaves a failed host to its standby for two minutes, anew after each return', async (t) => {
  const { balancer, place, members, placer, placed, gossiped, time } = await start(t);
  const made = await balancer();
  await place(made, a, b);
  for (const host of [a, d]) members.set(host, 'dead');
  gossiped.length = 0;
  placer.start();
  t.deepEqual(await placed(made, 100_000), [a, b]);
  members.set(a, 'alive');
  t.deepEqual(await placed(made, 500_000), [a, b]);
  members.set(a, 'dead');
  t.deepEqual([await placed(made, 119_999), gossiped], [[a, b], []]);
  t.deepEqual(await placed(made, 1), [b, c]);
  members.set(c, 'dead');
  t.deepEqual(await placed(made), [b, null]);
  await placer.stop();
  t.is(time.timers.size, 0);
});

test('a placer that has just started waits ten seconds for hosts that it has not heard from', async (t) => {
  const { balancer, place, members, placer, placed } = await start(t);
  const made = await balancer();
  await place(made, a, b);
  for (const host of [a, b, d]) members.set(host, 'dead');
  placer.start();
  t.deepEqual(await placed(made, 9_999), [a, b]);
  t.deepEqual(await placed(made, 1), [c, null]);
});

test('a host without haproxy is the last resort, and without any host the load balancer fails', async (t) => {
  const { balancer, place, members, placer, placed, publish, show, store } = await start(t);
  await publish(a, { hasHaproxy: false });
  await publish(b, { hasHaproxy: true });
  for (const host of [c, d]) await publish(host, { tunnel: null });
  await publish('removed');
  const made = await balancer();
  await place(made, a, 'removed');
  placer.start();
  t.deepEqual(await placed(made), [b, null]);
  members.set(b, 'dead');
  t.deepEqual(await placed(made, 200_000), [a, null]);
  members.set(a, 'dead');
  await placed(made);
  t.is((await show(made)).provisioning_status, 'ERROR');
  t.regex((await store.reader().get(reportKey(made.id))).problem, /^No host can run it/);
});

test('only the current standby is promoted, and only the answering host reports', async (t) => {
  const { balancer, place, topology, gossiped, network, show, is, remove, store } = await start(t);
  const made = await balancer();
  await place(made, a, b);
  const [duty] = await topology.dutiesOf(b);
  gossiped.length = 0;
  for (const stale of [{ hostId: c }, { standbyId: c }, { id: absent }])
    await topology.promote({ ...duty, ...stale });
  t.deepEqual(gossiped, []);
  const promoted = { ...duty, hostId: b, standbyId: null };
  for (const each of [duty, promoted]) await topology.promote(each);
  t.deepEqual([await topology.dutiesOf(a), await topology.dutiesOf(b)], [[], [promoted]]);
  t.deepEqual(gossiped, [network.id, `duties/${a}`, `duties/${b}`, 'balancers']);
  const report = (host, problem = null) =>
    topology.saveReport(made.id, host, { revision: 1, problem, failedMemberIds: [] });
  for (const [expected, ...from] of [
    ['PENDING_CREATE', a],
    ['ACTIVE', b],
    ['ERROR', b, 'haproxy ended'],
  ]) {
    await report(...from);
    t.is((await show(made)).provisioning_status, expected);
  }
  await is(remove(made));
  await report(b);
  t.deepEqual([await topology.dutiesOf(b), await store.reader().get(reportKey(made.id))], [[], undefined]);
});

test("a copy runs on the placed hosts, and on able hosts with a server of its project or on its project's network", async (t) => {
  const { balancer, lan, place, plug, publish, topology, network, change } = await start(t);
  const shared = await lan('10.1.0.0/24', { shared: true, ...provider('flat', 'wire') }, 'admin');
  const vip = { vip_subnet_id: shared.subnet.id };
  const mine = await balancer({
    ...vip,
    ...serving([memberAt('10.0.0.9', { subnet_id: network.subnet.id })]),
  });
  const [owners] = [await balancer(vip, 'admin'), await balancer(vip)];
  await place(mine, a, b);
  await place(owners, b);
  for (const host of [a, 'bare']) await publish(host, { hasHaproxy: false });
  for (const hostId of [c, 'bare', 'unwired']) await plug({ networkId: shared.id }, { hostId });
  for (const hostId of [c, d]) await plug({ networkId: shared.id }, { hostId }, 'b');
  await topology.ensureSourcePort(shared.subnet.id, a);
  for (const [host, ...expected] of [
    [a, mine],
    [b, mine, owners],
    [c, mine, owners],
    [d, owners],
    ['bare'],
    ['unwired'],
  ])
    t.deepEqual(idsOf((await topology.read(shared.id, host)).balancers), idsOf(expected).sort(), host);
  await change(mine, { admin_state_up: false });
  const { networks, balancers } = await topology.read(shared.id, a);
  t.deepEqual(idsOf(networks), [shared.id, network.id]);
  t.like(balancers, [
    { hostId: a, standbyId: b, spec: { revision: 2, adminStateUp: false, loopingMemberIds: undefined } },
  ]);
  const roles = networks[0].ports.slice(5).map(({ balancerRole, hostId }) => `${balancerRole} ${hostId}`);
  t.deepEqual(roles, [`source ${a}`, `vip ${a}`, `vip ${b}`]);
});

test('source addresses last while a load balancer uses the subnet, and go to the hosts that need them most', async (t) => {
  const { balancer, lan, place, topology, network, get, change, is, call, remove, rejects } = await start(t);
  const back = await lan('10.1.0.0/24');
  const [{ subnet }, unused] = [back, await back.addSubnet('10.2.0.0/24')];
  const limit = (end) => change(subnet, { allocation_pools: [{ start: '10.1.0.2', end }] });
  await limit('10.1.0.3');
  const made = await balancer(serving([memberAt('10.1.0.9', { subnet_id: subnet.id })]));
  const other = await balancer();
  await place(made, a, b);
  const holders = async ({ id }, ...asking) => {
    for (const host of asking) await topology.ensureSourcePort(id, host);
    const ports = await get(`/ports?device_owner=network:load_balancer_source&device_id=${id}`, 'admin');
    return ports.map((port) => port['binding:host_id']);
  };
  t.deepEqual([await holders(unused, a), await holders({ id: absent }, a)], [[], []]);
  t.deepEqual(await holders(network.subnet, a, a), [a]);
  t.deepEqual(await holders(subnet, b, c), [b, c]);
  await rejects(holders(subnet, d), /No more IP/);
  t.deepEqual(await holders(subnet, a), [b, a]);
  for (const host of [a, b, d]) await topology.releaseSourcePort(subnet.id, host);
  await limit('10.1.0.2');
  t.deepEqual([await holders(subnet, c, b), await holders(subnet, a)], [[b], [a]]);
  await rejects(holders(subnet, b), /No more IP/);
  await is(call('DELETE', `/lbaas/loadbalancers/${made.id}?cascade=true`));
  t.deepEqual([await holders(subnet), await holders(network.subnet)], [[], [a]]);
  const spare = await network.addSubnet('fd00::/64');
  t.deepEqual(await holders(spare, a), [a]);
  await is(remove(spare));
  t.deepEqual(await holders(spare), []);
  await is(remove(other));
  t.deepEqual(await holders(network.subnet), []);
});

test('a loop is followed along the longest route, and only for its own protocol', async (t) => {
  const { balancer, lan, network, route, link, is, change, place, topology } = await start(t);
  const [middle, far] = [await lan('10.1.0.0/24'), await lan('10.2.0.0/24')];
  const [first, second] = [
    await route(null, [network.subnet, middle.subnet]),
    await route(null, [far.subnet]),
  ];
  await is(link(second, { port_id: (await middle.addPort()).id }));
  const routes = (hops) => Object.entries(hops).map(([destination, nexthop]) => ({ destination, nexthop }));
  await change(second, { routes: routes({ '0.0.0.0/0': '10.1.0.1' }) });
  const members = ['10.2.0.2', '10.2.0.3', '10.9.0.9'].map((address) => memberAt(address));
  const made = await balancer(serving(members, 'UDP'));
  const [back] = await Array.fromAsync(['UDP', 'TCP'], (protocol) =>
    balancer({ vip_subnet_id: far.subnet.id, ...serving([memberAt(made.vip_address)], protocol) }),
  );
  await place(made, a);
  const loop = [made.pools[0].members[0].id];
  for (const [resource, fields, expected] of [
    [first, {}],
    [first, { routes: routes({ '10.0.0.0/8': '10.1.0.2', '10.2.0.0/16': '10.1.0.77' }) }],
    [
      first,
      { routes: routes({ '0.0.0.0/0': '10.1.0.77', '10.0.0.0/8': '10.1.0.2', '10.7.0.0/16': '10.1.0.77' }) },
      loop,
    ],
    [back, { admin_state_up: false }],
    [back, { admin_state_up: true }, loop],
    [network.subnet, { host_routes: routes({ '10.2.0.0/24': '10.0.0.77' }) }],
  ]) {
    await change(resource, fields);
    t.deepEqual(
      (await topology.read(network.id, a)).balancers[0].spec.loopingMemberIds,
      expected,
      JSON.stringify(fields),
    );
  }
});

test('a host gives back a source port that its state lacks', async (t) => {
  const { balancer, network, topology } = await start(t);
  await balancer();
  for (const host of [a, b]) await topology.ensureSourcePort(network.subnet.id, host);
  await openFollower({ source: topology, state: emptyState(), updated() {} }, a).refreshDue();
  t.deepEqual((await topology.heldBy(a)).sourceSubnetIds, []);
  t.deepEqual((await topology.heldBy(b)).sourceSubnetIds, [network.subnet.id]);
});
