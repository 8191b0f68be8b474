/** The boot's network is read from real bonds and VLANs, replayed, and reaches its peer. */
import test from 'ava';
import { replayNetwork } from '../../agent/cluster/unlock/system/boot-network.ts';
import { openHost, own, peer } from '../cluster/unlock/boot-host.ts';
import { notIsolated, sh } from '../fabric/box.ts';

if (notIsolated()) throw new Error('This suite runs only with "npm run test:kvm".');

const bond = (options, card) => `link add bond0 type bond ${options}
  ${[1, 2].map((at) => `link set ${card}${at} down\nlink set ${card}${at} master bond0`).join('\n')}
  link set bond0 up`;
const vlan = (on, options = '') => `link add link ${on} name v7 up type vlan ${options} id 7`;
const lacp = 'mode 802.3ad miimon 100 lacp_rate fast xmit_hash_policy layer3+4';
const switched = 'link add lan up type bridge\nlink set port1 master lan up\nlink set port2 master lan up';

for (const { title, near, far, link, farLink = link } of [
  { title: 'a VLAN', near: vlan('eth1'), far: `link set port1 up\n${vlan('port1')}`, link: 'v7' },
  {
    title: 'a bond that monitors by ARP',
    near:
      bond(`mode active-backup arp_interval 200 arp_ip_target ${peer}`, 'eth') +
      '\nlink set bond0 type bond primary eth2',
    far: switched,
    link: 'bond0',
    farLink: 'lan',
  },
  {
    title: 'a bridge on an 802.1ad VLAN on a bond with LACP',
    near: `${bond(lacp, 'eth')}\n${vlan('bond0', 'protocol 802.1ad')}\nlink add br0 up type bridge\nlink set v7 master br0`,
    far: `${bond(lacp, 'port')}\n${vlan('bond0', 'protocol 802.1ad')}`,
    link: 'br0',
    farLink: 'v7',
  },
  {
    title: 'a VLAN on a bridge that filters VLANs',
    near: `link add br0 up type bridge vlan_filtering 1\nlink set eth1 master br0\n${vlan('br0')}
      bridge vlan add dev eth1 vid 7
      bridge vlan add dev br0 vid 7 self`,
    far: `link set port1 up\n${vlan('port1')}`,
    link: 'v7',
  },
])
  test.serial(`the boot reaches its peer through ${title}, and undoes its network`, async (t) => {
    const { plan, early, move, boot, leave } = await openHost(
      t,
      `${near}\naddress add ${own}/24 dev ${link}`,
      undefined,
      `${far}\naddress add ${peer}/24 dev ${farLink}`,
    );
    t.deepEqual(await replayNetwork(plan), new Map());
    // They would stay on the cards.
    await sh('for name in v7 br0 bond0; do ip link delete $name || true; done');
    for (const at of [0, 1, 2]) await move(at, `eth${(at + 1) % 3}`);
    t.is(await boot(), '');
    // ping gives up with ARP, which is before LACP has agreed.
    await t.notThrowsAsync(
      early.sh(`for try in $(seq 10); do ping -c1 -w3 ${peer} && exit; done; false`),
      plan.up.join('\n'),
    );
    t.notRegex(await leave(), /eth|br0|bond0|v7|192\.0/);
  });
