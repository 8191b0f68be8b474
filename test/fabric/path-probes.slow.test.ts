/** Probes of the tunnels and of the physical networks, through the real kernel. Their clock runs ten times as fast. */
import ava from 'ava';
import { startLanProbes } from '../../agent/fabric/lan-probes.ts';
import { networkSystem } from '../../agent/fabric/network-system.ts';
import { startTunnelProbes } from '../../agent/fabric/tunnel-probes.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { fakeCluster } from '../fake/members.ts';
import { fakeNetwork } from '../membership/fake-network.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, subnet } from './lab.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'iputils-arping'));
const real = systemRuntime({ level: 'error' });
const runtime = {
  ...real,
  clock: { ...real.clock, monotonicMs: () => 10 * real.clock.monotonicMs() },
  timers: {
    after: (ms, work) => real.timers.after(ms / 10, work),
    sleep: (ms, signal) => real.timers.sleep(ms / 10, signal),
  },
};
const said = (watch) =>
  watch
    .findings()
    .map(({ code, text }) => `${code} ${text}`)
    .join();
const says = (watch, pattern) => until(`${pattern}`, () => pattern.test(said(watch)));
const staysQuiet = async (t, watch) => {
  await runtime.timers.sleep(50_000);
  t.is(said(watch), '');
};
const dropping = (family, hook, match) =>
  sh(`nft 'table ${family} fault; delete table ${family} fault
    table ${family} fault { chain in { type filter hook ${hook} priority 10; ${match} drop; }; }'`);

test('tunnel probes: a firewall, a small MTU and loss are named, in their direction', async (t) => {
  await sh('ip address add 192.0.2.1/32 dev lo');
  let probePort = 9703;
  const lab = await openLab(['a', 'b'], {
    address: '192.0.2.1',
    get probePort() {
      return probePort++;
    },
  });
  t.teardown(lab.close);
  const network = lab.network([subnet('10.0.0.0/24')]);
  await lab.guest('a', network, ['10.0.0.5']);
  await lab.guest('b', network, ['10.0.0.6']);
  const peers = fakeNetwork();
  const [a, b] = await Promise.all(
    lab.endpoints.map(({ hostId, tunnel }, at) => {
      // The plan leaves out hosts on the same machine.
      const other = lab.endpoints[1 - at];
      const paths = () => ({ tunnels: new Map([[other.hostId, { ...other.tunnel, mtu: network.mtu }]]) });
      const members = fakeCluster(['a', 'b']).membersOf(hostId);
      const { innerSocket } = lab.hosts[hostId];
      const parts = { ...networkSystem, ...peers.join(hostId), runtime, members, paths, innerSocket };
      return startTunnelProbes(parts, { tunnel, probePort: 9703 + at });
    }),
  );
  t.teardown(() => Promise.all([a.stop(), b.stop()]));
  await staysQuiet(t, a);

  const drop = (match) => dropping('ip', 'input', `udp sport 9703 udp dport 4790 ${match}`);
  await drop('');
  await says(a, /^LINK_BROKEN None of its packets reach the VXLAN port 4790\/udp of b$/);
  t.is(said(b), '');
  await drop('ip length > 1499');
  await says(a, /^LINK_DROPS_LARGE_PACKETS .* of b, but those of 1500 bytes do not$/);
  await drop('numgen inc mod 5 0');
  await says(a, /^LINK_LOSSY 4 of its last 20 packets/);
  await drop('ip length > 1500');
  await says(a, /^$/);
  await sh('nft flush ruleset');
  await staysQuiet(t, a);
});

test('LAN probes: a firewall on the bridge and a pulled cable are named, and an absent gateway is not', async (t) => {
  await sh(
    'ip address flush dev lo scope global; ip link add outside up type bridge; ip address add 203.0.113.2/24 dev outside',
  );
  const lab = await openLab(['a']);
  t.teardown(lab.close);
  const { internet, external } = await lab.outside();
  external.segment.physicalNetwork = '203.0.113.0/24';
  const inner = lab.network([subnet('10.0.0.0/24')]);
  lab.router([inner], external, ['203.0.113.10']);
  await lab.guest('a', inner, ['10.0.0.5']);
  const { rpc } = fakeNetwork().join('a');
  const watch = startLanProbes({ runtime, rpc, system: networkSystem, sight: lab.hosts.a.sight });
  t.teardown(watch.stop);
  await staysQuiet(t, watch);

  await dropping('bridge', 'forward', '');
  await says(watch, /^LAN_UNREACHABLE Its servers get no answer .* the host itself reaches 203.0.113.1$/);
  await internet.sh('ip address flush dev eth0');
  await says(watch, /^LAN_UNREACHABLE The host's firewall drops .* bridge outside\./);
  await sh('nft delete table bridge fault');
  await says(watch, /^$/);
  await internet.sh('ip link set eth0 down');
  await says(watch, /^LAN_UNREACHABLE Interface outside has no carrier/);
  await internet.sh('ip link set eth0 up');
  await says(watch, /^$/);
});
