/**
 * Does the LAN of the one address hear this host? Where the hosts talk over another network, a lease proves nothing of that.
 * So a host asks the others' addresses on the LAN by ARP, and then its gateways. If none answers, but another host does get
 * an answer from one of them, the fault is this host's, and it keeps off the address. Otherwise it only reports the silence.
 */
import { type Static, Type } from 'typebox';
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Members } from '../../membership/port.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import { type PathWatch, startPathWatch } from '../../runtime/path-watch.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { nameList } from '../wording.ts';
import type { FindLan, Lan } from './lan.ts';
import * as limits from './limits.ts';

const method = 'apiAddress.hear';
const Ipv4 = Type.String({ pattern: '^\\d{1,3}(\\.\\d{1,3}){3}$' });
const checkQuestion = checker(
  'question about the LAN',
  Type.Object({ address: Ipv4, others: Type.Array(Ipv4, { maxItems: 2 * limits.lanPeersMax }) }),
);
const Answer = Type.Object({
  ownAddress: Ipv4,
  isAnswered: Type.Boolean(),
  isUnheard: Type.Optional(Type.Boolean()),
});
const checkAnswer = checker('answer about the LAN', Answer);

export interface LanWatchParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Pick<Members, 'self' | 'list'>;
  readonly findLan: FindLan;
  /** At which the other hosts reach this one. */
  readonly peerAddress: string;
  wanted(): string | undefined;
  isHolder(): boolean;
  gateways(): Promise<readonly string[]>;
}

export interface LanWatch extends PathWatch {
  /** Also refuses while the LAN does not hear this host. */
  readonly findLan: FindLan;
  /** It knows this of the few hosts before this one by id. */
  isOnLan(host: HostId): boolean;
}

export const startLanWatch = (parts: LanWatchParts): LanWatch => {
  const { runtime, rpc, members } = parts;
  let isAtFault = false;
  let onLan: readonly HostId[] = [];
  const isUnheard = (): boolean => isAtFault && heard.findings().length > 0;
  const lanOf = (address: string): Lan | undefined => {
    const lan = parts.findLan(address);
    return typeof lan === 'string' ? undefined : lan;
  };

  rpc.handle(method, async (_from, body) => {
    const { address, others } = checkQuestion(body);
    const lan = lanOf(address);
    if (!lan) return null;
    const asked = others.filter((other) => other !== lan.ownAddress && lan.contains(other));
    const isAnswered =
      asked.length > 0 &&
      (await lan.reaches(asked).catch(reportUnexpected(runtime, 'probe the LAN'))) === true;
    return { ownAddress: lan.ownAddress, isAnswered, isUnheard: isUnheard() };
  });

  const probe = async (address: string, signal: AbortSignal): Promise<CheckResult | undefined> => {
    const lan = lanOf(address);
    if (!lan || lan.ownAddress === parts.peerAddress) return undefined;
    const ask = (host: HostId, others: string[]): Promise<Static<typeof Answer> | undefined> =>
      rpc
        .request(host, method, { address, others }, { timeoutMs: limits.lanAnswerMs, signal })
        .then(checkAnswer)
        .catch(reportUnexpected(runtime, 'ask a host to probe the LAN', 'NOT_IMPLEMENTED'));
    const alive = members.list().filter(({ state }) => state === 'alive');
    alive.sort((a, b) => (a.hostId < b.hostId ? 1 : -1));
    const asking = [
      ...alive.filter(({ hostId }) => hostId < members.self),
      ...alive.filter(({ hostId }) => hostId > members.self),
    ]
      .slice(0, limits.standbysMax)
      .map(async ({ hostId, name }) => {
        const { ownAddress, isUnheard } = (await ask(hostId, [])) ?? {};
        return ownAddress && ownAddress !== lan.ownAddress ? [{ hostId, name, ownAddress, isUnheard }] : [];
      });
    const answered = (await Promise.all(asking)).flat();
    onLan = answered.flatMap(({ hostId, isUnheard }) => (isUnheard ? [] : hostId));
    const peers = answered.slice(0, limits.lanPeersMax).reverse();
    const addresses = peers.map(({ ownAddress }) => ownAddress);
    if (peers.length === 0 || (await lan.reaches(addresses))) return undefined;
    const gateways = (await parts.gateways()).filter(lan.contains).slice(0, limits.lanPeersMax);
    if (gateways.length > 0 && (await lan.reaches(gateways))) return undefined;
    const told = await Promise.all(peers.map(({ hostId }) => ask(hostId, [...gateways, ...addresses])));
    isAtFault = told.some((answer) => answer?.isAnswered);
    const names = nameList(peers.map(({ name }) => name));
    const text = `It gets no answer from ${names} through ${lan.link}, on the LAN of the API address ${address}`;
    return hostFinding('LAN_UNREACHABLE', isAtFault ? `${text}. It leaves the address to them` : text);
  };

  const probeRival = async (address: string): Promise<CheckResult | undefined> => {
    const rival = await lanOf(address)?.probe(limits.probeMs);
    return rival
      ? hostFinding('API_ADDRESS_CONTESTED', `It holds the API address ${address}, but ${rival} has it too`)
      : undefined;
  };

  const targets = (): string[] => [parts.wanted() ?? []].flat();
  const heard = startPathWatch(runtime, {
    name: 'LAN of the API address',
    periodMs: limits.lanPeriodMs,
    targets,
    probe,
  });
  const rivals = startPathWatch(runtime, {
    name: 'rivals for the API address',
    periodMs: limits.rivalPeriodMs,
    targets: () => (parts.isHolder() ? targets() : []),
    probe: probeRival,
  });
  return {
    findLan: (address) => (isUnheard() ? 'the LAN does not hear it' : parts.findLan(address)),
    isOnLan: (host) => onLan.includes(host),
    findings: () => [...heard.findings(), ...rivals.findings()],
    stop: async () => void (await Promise.all([heard.stop(), rivals.stop()])),
  };
};
