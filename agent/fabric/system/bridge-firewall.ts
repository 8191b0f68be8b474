/**
 * Does the host's firewall let a server's packet cross a bridge of the host? The switch sends one out of its uplink, and
 * counters before and after all other rules tell whether it was dropped. The last one discards it, so it never reaches the LAN.
 *
 *   [switch] ─ uplink ═ bridge: ◦ prerouting ◦ ─ VLANs, STP ─ ◦ forward, postrouting ◦ ─ any other port
 *
 * It is UDP, because ARP passes every IP firewall, and ufw forwards ping.
 * Rejected: reading the rules, which come in three dialects. An answer from the LAN, where there may be no known address.
 */
import { hash } from 'node:crypto';
import { run } from '../../base/command.ts';
import { chain, dropTable, table } from '../plan/nftables.ts';
import type { BridgeCrossing } from '../plan/paths.ts';
import { inside, type Namespace } from './command.ts';

const discardPort = 9;
/** For a kernel that hands the packet to another CPU, or a firewall that queues it for a program. */
const settleSeconds = 0.3;
/** The highest is br_netfilter's own. */
const [first, last] = [-(2 ** 31) + 1, 2 ** 31 - 2];
const counters = {
  arrived: ['prerouting', first],
  admitted: ['prerouting', last],
  bridged: ['forward', first],
  passed: ['postrouting', last],
} as const;

/** The packet is sent to `loopback`, and rewritten on its way there. */
const senderTable = (
  name: string,
  { uplink, source, destination }: BridgeCrossing,
  loopback: string,
  [from, to]: readonly string[],
): string =>
  table(name, [
    chain('send', [
      'type filter hook ingress device "lo" priority 0',
      `ip daddr ${loopback} ip saddr set ${source} ip daddr set ${destination} @ll,0,48 set 0x${to} @ll,48,48 set 0x${from} fwd to "${uplink}"`,
    ]),
  ]);

const counterTable = (name: string, from: string): string =>
  table(
    name,
    Object.entries(counters).flatMap(([counter, [hook, priority]]) => [
      `counter ${counter} {\n}`,
      chain(counter, [
        `type filter hook ${hook} priority ${priority}`,
        `@ll,48,48 0x${from} counter name ${counter}${hook === 'postrouting' ? ' drop' : ''}`,
      ]),
    ]),
  );

/**
 * False also if the bridge has nowhere to send the packet. Callers that may run at once give different names.
 * Throws if it cannot try.
 */
export const isDroppedOnBridge = async (
  switched: Namespace,
  crossing: BridgeCrossing,
  caller: 'agent' | 'doctor',
): Promise<boolean> => {
  const name = `shoal_${caller}_${switched.inode.replace(/\D/g, '')}_${crossing.uplink}`;
  const digest = hash('sha256', name, 'buffer');
  const [from = '', to = ''] = ['02', '06'].map((local) => `${local}${digest.toString('hex', 0, 5)}`);
  const loopback = `127.1.${digest[0]}.${digest[1]}`;
  const [sender, counting] = [`netdev ${name}`, `bridge ${name}`];
  const enter = inside(switched, []).join(' ');
  const load = (tableName: string, text: string): string =>
    `nft '${[...dropTable(tableName), text].join('\n')}'`;
  const listing = await run(
    ['sh', '-e'],
    [
      `trap '${enter} nft delete table ${sender} || true; nft delete table ${counting} || true' EXIT`,
      load(counting, counterTable(counting, from)),
      `${enter} ${load(sender, senderTable(sender, crossing, loopback, [from, to]))}`,
      `${enter} bash -c 'for try in 1 2 3; do echo >/dev/udp/${loopback}/${discardPort}; done'`,
      `sleep ${settleSeconds}`,
      `nft list table ${counting}`,
    ],
  );
  const saw = (counter: keyof typeof counters): boolean =>
    new RegExp(`counter ${counter} \\{\\s+packets [1-9]`).test(listing);
  return (saw('arrived') && !saw('admitted')) || (saw('bridged') && !saw('passed'));
};

export const droppedOnBridge = ({ bridge }: BridgeCrossing): string =>
  `The host's firewall drops what its servers send across bridge ${bridge}. Let its forward chain accept packets that enter and leave by ${bridge}`;
