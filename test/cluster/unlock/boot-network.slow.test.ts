/** Whatever the replay of the boot's network has accepted must carry a ping. `test/kvm/bonds.suite.ts` has bonds and VLANs. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ava from 'ava';
import { replayNetwork } from '../../../agent/cluster/unlock/system/boot-network.ts';
import { notIsolated, sh } from '../../fabric/box.ts';
import { lacking, skipIf } from '../../skip.ts';
import { openHost, own, peer } from './boot-host.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('iputils-ping'));

const uplink = `address add 198.51.100.1/24 dev eth1
  address add ${own}/32 dev eth1`;
const onLo = `address add 198.51.100.1/24 dev eth1
  address add ${own}/32 dev lo`;
const bridge = `link add br0 up type bridge
  link set eth0 master br0
  link set eth1 master br0
  link set eth2 master br0
  address add ${own}/24 dev br0`;

/** The peer's route to this host, where it is not on the link. */
const waysBack = {
  'the address on another card': 'dev port2',
  'a multipath route': 'via 198.51.100.1',
  'a routing rule': 'dev port2',
};

for (const [name, layout] of Object.entries({
  'a plain card': `address add ${own}/24 dev eth1`,
  'a /32 with a route on the link': `address add ${own}/32 dev eth1\nroute add ${peer} dev eth1`,
  'a point-to-point address': `address add ${own} peer ${peer} dev eth1`,
  'the address on lo': `address add ${own}/32 dev lo\nroute add ${peer} dev eth1 src ${own}`,
  'the address on another card': `address add ${own}/24 dev eth2\nroute add ${peer} dev eth1 src ${own}`,
  'two cards in one subnet': `address add 192.0.2.9/24 dev eth2 metric 200\naddress add ${own}/24 dev eth1 metric 100`,
  'a gateway': `${uplink}\nroute add default via 198.51.100.2`,
  'a gateway from a routing daemon': `address add 198.51.100.1/24 dev eth1\naddress add ${own}/32 dev lo\nroute add default via 198.51.100.2 proto ospf`,
  'an IPv6 gateway': `address add ${own}/32 dev lo\nroute add ${peer} via inet6 fe80::2 dev eth1 src ${own}`,
  'a multipath route': `${onLo}\nroute add 192.0.2.0/24 src ${own} nexthop via 198.51.100.2 nexthop via ${peer} dev eth1 onlink`,
  'a routing rule': `address add ${own}/24 dev eth2\nroute add ${peer} dev eth1 table 7\nrule add to ${peer} lookup 7`,
  'a fixed neighbor': `${uplink}\nneighbor add 198.51.100.7 lladdr 02:00:00:00:00:02 dev eth1\nroute add default via 198.51.100.7`,
  'a bridge whose uplink is its second card': bridge,
}))
  test(`the boot reaches its peer with ${name}, and undoes its network`, async (t) => {
    const { plan, early, move, boot, leave } = await openHost(t, layout, waysBack[name]);
    t.deepEqual(await replayNetwork(plan), new Map());
    for (const at of [0, 1, 2]) await move(at, `eth${(at + 1) % 3}`);
    t.is(await boot(), '');
    t.true(await early.ping(peer));
    t.notRegex(await leave(), /eth|br0|192\.0/);
  });

for (const [why, layout] of Object.entries({
  'no plain route': `address add ${own}/32 dev eth1`,
  'needs a routing daemon \\(bgp': `${onLo}\nroute add ${peer} via 198.51.100.2 src ${own} proto bgp`,
  'leads through tunnel': `link set eth1 down\nlink set eth1 name tunnel up\n${bridge.replace('eth1', 'tunnel')}`,
}))
  test(`the replay refuses a way that says "${why}"`, async (t) => {
    const { plan } = await openHost(t, layout);
    t.regex((await replayNetwork(plan)).get(peer), new RegExp(why));
  });

test('the replay refuses a command that fails, and a plan that takes another route', async (t) => {
  const { plan } = await openHost(t, `${uplink}\nroute add default via 198.51.100.2`);
  await t.throwsAsync(replayNetwork({ ...plan, up: [...plan.up, 'link set dev eth1 type bond mode x'] }), {
    message: /^its initramfs cannot set up the network \(shoal: ip link set dev standin0 type bond/,
  });
  for (const change of [
    `route replace ${peer} dev eth1`,
    `route replace ${peer} via 198.51.100.2 src ${own}`,
  ])
    t.regex((await replayNetwork({ ...plan, up: [...plan.up, change] })).get(peer), /another route/);
});

test('the console names a card that is missing, and one that was replaced keeps its name', async (t) => {
  const { early, move, boot } = await openHost(t, `address add ${own}/24 dev eth1`);
  await move(0, 'other');
  t.regex(
    await boot(),
    /no network card has the address \S+ of eth1. There are: other .*Cannot find device/s,
  );
  await sh('ip link set eth1 address 02:00:00:00:00:77');
  await move(1, 'eth1');
  await boot();
  t.true(await early.ping(peer));
});

test('the commands that 0.11.0 has left still bring the network up', async (t) => {
  const { folder, early, move, boot } = await openHost(t, `address add ${own}/24 dev eth1`);
  writeFileSync(
    join(folder.path, 'network-up'),
    `link set dev eth1 up\naddress replace ${own}/24 dev eth1\n`,
  );
  await move(1, 'eth1');
  t.is(await boot(), '');
  t.true(await early.ping(peer));
});
