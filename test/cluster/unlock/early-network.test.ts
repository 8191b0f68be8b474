/** The boot's commands for the links that not every kernel has. `boot-network.slow.test.ts` runs the others. */
import test from 'ava';
import { planEarlyNetwork } from '../../../agent/cluster/unlock/system/early-network.ts';

const [own, peer] = ['192.0.2.1', '192.0.2.2'];
const mac = (last) => `02:00:00:00:00:0${last}`;
const card = (at, fields = {}) => ({ ifname: `eth${at}`, link_type: 'ether', address: mac(at), ...fields });
const made = (ifname, kind, data, fields = {}) => ({
  ifname,
  address: mac(9),
  linkinfo: { info_kind: kind, info_data: data },
  ...fields,
});

/** The first link has the address. */
const plan = ([top, ...lower], facts = {}) =>
  planEarlyNetwork(
    {
      links: [{ ...top, addr_info: [{ family: 'inet', local: own, prefixlen: 24 }] }, ...lower],
      lookups: new Map([[peer, { source: own, route: { dst: '192.0.2.0/24', dev: top.ifname } }]]),
      unusable: new Set(),
      vlans: [],
      routes: [],
      neighbors: [],
      forwarding: [],
      ...facts,
    },
    own,
  );

test('early network: a VLAN and a bond keep their protocol, monitor, primary, MTU and address', (t) => {
  const bond = { mode: 'active-backup', primary: 'eth1', active_slave: 'eth1', arp_interval: 500 };
  const port = (at) => card(at, { master: 'bond0', address: mac(9), permaddr: mac(at) });
  const { up, down } = plan([
    made('v7', 'vlan', { protocol: '802.1ad', id: 7 }, { link: 'bond0', mtu: 1400 }),
    made('bond0', 'bond', { ...bond, arp_ip_target: [peer], arp_validate: null }),
    port(0),
    port(1),
    card(2),
  ]);
  t.deepEqual(up, [
    `# card eth1 ${mac(1)}`,
    `# card eth0 ${mac(0)}`,
    'link add name bond0 type bond',
    `link set dev bond0 address ${mac(9)}`,
    `link set dev bond0 type bond mode active-backup arp_interval 500 arp_ip_target ${peer} arp_validate none`,
    'link set dev eth1 master bond0',
    'link set dev eth0 master bond0',
    'link set dev bond0 type bond primary eth1',
    'link set dev bond0 up',
    'link add link bond0 name v7 type vlan protocol 802.1ad id 7',
    `link set dev v7 address ${mac(9)}`,
    'link set dev v7 mtu 1400',
    'link set dev v7 up',
    `address replace ${own}/24 dev v7`,
    `route replace ${peer} src ${own} dev v7`,
  ]);
  t.deepEqual(
    down.filter((line) => line.startsWith('link delete')),
    ['link delete dev v7', 'link delete dev bond0'],
  );
});

test("early network: a card's changed address is set, and undone", (t) => {
  const { up, down } = plan([card(0, { permaddr: mac(5) })]);
  t.deepEqual(up.slice(0, 2), [`# card eth0 ${mac(5)}`, `link set dev eth0 address ${mac(0)}`]);
  t.is(down.at(-1), `link set dev eth0 address ${mac(5)}`);
});

test('early network: floating addresses stay down', (t) => {
  const addresses = [
    { local: own, prefixlen: 24 },
    { local: '192.0.2.50', prefixlen: 24, secondary: true },
    { local: '192.0.2.51', prefixlen: 32 },
  ];
  const links = [card(0, { addr_info: addresses.map((each) => ({ family: 'inet', ...each })) })];
  t.notRegex(plan(links, { links }).up.join(), /192\.0\.2\.5/);
});

test('early network: Wi-Fi, tunnels and odd names give no way', (t) => {
  for (const [link, facts] of [
    [card(0), { unusable: new Set(['eth0']) }],
    [card(0, { link_type: 'none' })],
    [card(0, { ifname: 'a#b' })],
    [made('wg0', 'wireguard')],
    [made('br0', 'bridge')],
  ])
    t.is(plan([link], facts).ways.get(peer), `the way leads through ${link.ifname}, which it cannot set up`);
});

test('early network: a bridge that filters VLANs is taken only if it changes no tag', (t) => {
  const bridge = [made('br0', 'bridge', { vlan_filtering: 1 }), card(0, { master: 'br0' })];
  const [tagged, untagged] = [{ vlan: 7 }, { vlan: 7, flags: ['PVID', 'Egress Untagged'] }];
  const works = (links, onPort) => {
    const vlans = [
      { ifname: 'br0', vlans: [links === bridge ? untagged : tagged] },
      { ifname: 'eth0', vlans: [onPort] },
    ];
    return typeof plan(links, { vlans }).ways.get(peer) !== 'string';
  };
  const above = [made('v7', 'vlan', { id: 7 }, { link: 'br0' }), ...bridge];
  t.deepEqual([works(bridge, untagged), works(bridge, tagged)], [true, false]);
  t.deepEqual([works(above, untagged), works(above, tagged)], [false, true]);
});
