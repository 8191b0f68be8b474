/** Real firewalls on a bridge of the host. What `doctor` says of each is compared with what a guest's packet meets. */
import ava from 'ava';
import { checkBridges } from '../../agent/compose/doctor/firewall-checks.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { lacking, skipIf } from '../skip.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, subnet } from './lab.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'iptables'));
const runtime = systemRuntime({ level: 'error' });

const nft = (family, hook, rules) =>
  `nft 'table ${family} fault { chain c { type filter hook ${hook} priority 10; ${rules}; }; }'`;
const docker = 'iptables-nft -P FORWARD DROP';
const firewalls = {
  none: { script: 'true', drops: false },
  "Docker's": { script: docker, drops: true },
  'iptables-legacy': { script: 'iptables-legacy -P FORWARD DROP', drops: true },
  "ufw's, which forwards ping": {
    script: `${docker}; iptables-nft -A FORWARD -p icmp -j ACCEPT
      iptables-nft -A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`,
    drops: true,
  },
  "firewalld's, which rejects": {
    script: nft('inet', 'forward', 'ct state established accept; reject with icmpx admin-prohibited'),
    drops: true,
  },
  'of the bridge family': { script: nft('bridge', 'forward', 'ether type ip drop'), drops: true },
  'before routing': { script: nft('ip', 'prerouting', 'ip daddr != 203.0.113.2 drop'), drops: true },
  'for the host alone': { script: nft('inet', 'input', 'policy drop'), drops: false },
  'against mail alone': { script: nft('inet', 'forward', 'tcp dport 25 drop'), drops: false },
  'open for the bridge': {
    script: `${docker}; iptables-nft -I FORWARD -i outside -o outside -j ACCEPT`,
    drops: false,
  },
  'open for the subnet': {
    script: nft('ip', 'forward', 'policy drop; ip saddr 203.0.113.0/24 accept'),
    drops: false,
  },
  'that bridges bypass': {
    script: `${docker}; echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables`,
    drops: false,
  },
};

test('a firewall is named just if it drops the packets of a guest, and the trial leaves nothing behind', async (t) => {
  await sh('ip link add outside up type bridge; ip address add 203.0.113.2/24 dev outside');
  const lab = await openLab(['a']);
  t.teardown(lab.close);
  const { internet, external } = await lab.outside();
  external.segment.physicalNetwork = '203.0.113.0/24';
  const inner = lab.network([subnet('10.0.0.0/24')]);
  lab.router([inner], external, ['203.0.113.10']);
  const guest = await lab.guest('a', inner, ['10.0.0.5']);

  for (const [name, { script, drops }] of Object.entries(firewalls)) {
    await sh(`nft flush ruleset; iptables-legacy -P FORWARD ACCEPT; echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
      ${script}`);
    await internet.sh(`nft 'flush ruleset; table netdev seen { chain c { type filter hook ingress device eth0 priority 0
      udp dport 9 counter; udp dport 7 counter; }; }'`);
    t.like(await checkBridges(runtime, lab.directories.a), [{ status: drops ? 'fail' : 'ok' }], name);
    await guest.sh(`bash -c 'echo >/dev/udp/203.0.113.1/7'; sleep 0.3`);
    const seen = [...String(await internet.sh('nft list ruleset')).matchAll(/packets (\d+)/g)].map(
      ([, count]) => count,
    );
    t.deepEqual(seen, ['0', drops ? '0' : '1'], name);
    t.notRegex(String(await sh('nft list tables')), /doctor/, name);
  }
});
