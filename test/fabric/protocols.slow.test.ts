/** A security group rule for any protocol of IP passes that protocol at the rule's ports, and nothing else. */
import ava from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { notIsolated, sh } from './box.ts';
import { openLab, rule, subnet } from './lab.ts';

const test = skipIf(ava.serial, notIsolated() || lacking('nftables', 'dnsmasq-base', 'socat'));

interface Packet {
  readonly ipVersion: number;
  readonly protocol: number;
  readonly port: number;
}

/** What follows the two ports in a packet that opens a connection. */
const openings: Record<number, string> = {
  6: '000000010000000050021000ffff0000',
  17: '0008ffff',
  33: '0500ffff010000000000000100000000',
  132: '00000000ffffffff0100001400000001000010000001000100000001',
  136: '0000ffff',
};
const echoes: Record<number, string> = { 1: '0800ffff00010001', 58: '8000ffff00010001' };
/** The other version's ICMP, and the extension headers for which the manual says that a rule allows nothing. */
const leftOut: Record<number, number[]> = { 4: [58], 6: [1, 43, 44, 60] };
const targets: Record<number, string> = { 4: '10.0.0.12', 6: '[fd00::12]' };

const command = ({ ipVersion, protocol, port }: Packet): string => {
  const hex = openings[protocol]
    ? `2000${port.toString(16).padStart(4, '0')}${openings[protocol]}`
    : (echoes[protocol] ?? `6304${'00'.repeat(38)}`);
  const bytes = [...Buffer.from(hex, 'hex')].map((byte) => `\\${byte.toString(8)}`).join('');
  return `printf '${bytes}' | socat -u - 'IP${ipVersion}-SENDTO:${targets[ipVersion]}:${protocol}'`;
};

const packetsOf = (protocols: readonly number[], port = 1): Packet[] =>
  [4, 6].flatMap((ipVersion) =>
    protocols.flatMap((protocol) =>
      leftOut[ipVersion].includes(protocol) ? [] : { ipVersion, protocol, port },
    ),
  );

test('a rule passes its protocol and its ports, and no others', async (t) => {
  const lab = await openLab(['a']);
  t.teardown(() => lab.close());
  const network = lab.network([subnet('10.0.0.0/24'), subnet('fd00::/64')]);
  const sender = await lab.guest('a', network, ['10.0.0.11', 'fd00::11'], { portSecurity: false });
  const receiver = await lab.guest('a', network, ['10.0.0.12', 'fd00::12'], { securityGroupIds: ['tried'] });
  // The packets have no true checksums.
  await sh(
    `nsenter --net=${await lab.hosts.a.namespace()} sh -c 'echo 0 >/proc/sys/net/netfilter/nf_conntrack_checksum'`,
  );
  await sender.sh(`ip address add fd00::11/64 dev eth0
    for address in 10.0.0.12 fd00::12; do ip neighbor replace $address lladdr ${receiver.port.macAddress} dev eth0; done`);
  await receiver.sh(`nft 'table netdev seen {
    set v4 { typeof ip protocol . th dport; flags dynamic; }
    set v6 { typeof ip6 nexthdr . th dport; flags dynamic; }
    chain in {
      type filter hook ingress device eth0 priority 0
      ip daddr 10.0.0.12 add @v4 { ip protocol . th dport } drop
      ip6 daddr fd00::12 add @v6 { ip6 nexthdr . th dport } drop
    }
  }'`);
  const nameOf = ({ ipVersion, protocol, port }: Packet): string =>
    `IPv${ipVersion} protocol ${protocol}${openings[protocol] ? ` port ${port}` : ''}`;
  /** Within one host, a packet has arrived or been dropped when its sender goes on. */
  const check = async (
    rules: readonly object[],
    sent: readonly Packet[],
    allowed: readonly Packet[],
  ): Promise<void> => {
    lab.topology.rules.tried = rules.map((fields) => rule('ingress', fields));
    await lab.sync();
    await receiver.sh('nft flush set netdev seen v4; nft flush set netdev seen v6');
    for (let at = 0; at < sent.length; at += 100)
      await sender.sh(
        sent
          .slice(at, at + 100)
          .map(command)
          .join('\n'),
      );
    const arrived = new Set<string>();
    for (const ipVersion of [4, 6])
      for (const [, protocol, port] of (
        await receiver.sh(`nft -n list set netdev seen v${ipVersion}`)
      ).matchAll(/(\d+) \. (\d+)/g))
        arrived.add(nameOf({ ipVersion, protocol: Number(protocol), port: Number(port) }));
    const wanted = new Set(allowed.map(nameOf));
    t.deepEqual(
      { lost: [...wanted.difference(arrived)], leaked: [...arrived.difference(wanted)] },
      { lost: [], leaked: [] },
    );
  };

  const all = packetsOf(Array.from({ length: 254 }, (_, at) => at + 1));
  for (const rest of [0, 1]) {
    const half = all.filter(({ protocol }) => protocol % 2 === rest);
    await check(half, all, half);
  }
  const withPorts = (...ports: number[]): Packet[] =>
    ports.flatMap((port) => packetsOf(Object.keys(openings).map(Number), port));
  for (const ports of [[100, 101], [100]]) {
    const ranges = withPorts(0).map((each) => ({ ...each, portMin: ports[0], portMax: ports.at(-1) }));
    await check(ranges, withPorts(100, 101, 99, 102), withPorts(...ports));
  }
});
