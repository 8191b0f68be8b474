/** What health says about WireGuard's ports. Hosts that share no network try them too, because a server may bring them together. */
import { type CheckResult, hostFinding } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Members } from '../../membership/port.ts';
import { type PathWatch, startPathWatch } from '../../runtime/path-watch.ts';
import type { Paths } from '../plan/paths.ts';
import { type Blocked, type TrialParts, tryPorts } from './port-trial.ts';
import { hostsUp, type ReadinessParts } from './readiness.ts';

const periodMs = 10 * secondMs;

type Names = Pick<Members, 'self' | 'get'>;

const blockedFinding = ({ self, get }: Names, { from, to, port, lost }: Blocked): CheckResult => {
  const nameOf = (host: HostId): string => get(host)?.name ?? host;
  const packets = from === self ? 'its packets' : `the packets of ${nameOf(from)}`;
  const target = `the WireGuard port ${port}/udp of ${nameOf(to)}`;
  if (lost === 'full')
    return hostFinding('LINK_DROPS_LARGE_PACKETS', `Only the small ones of ${packets} reach ${target}`);
  const source = lost === 'fromOwnPort' ? ' with the source port of WireGuard' : '';
  return hostFinding('LINK_BROKEN', `None of ${packets}${source} reach ${target}`);
};

/** For a host to which nothing passes through WireGuard. A handshake needs both directions, so either port may be closed. */
export const explainSilence = async (
  parts: TrialParts & { readonly members: Names },
  host: HostId,
  signal: AbortSignal,
): Promise<CheckResult> => {
  const { members } = parts;
  const pair = [members.self, host];
  const { blocked, unusable, untried, older } = await tryPorts(parts, pair, pair, signal);
  const closed = blocked.find(({ lost }) => lost === 'small');
  if (closed) return blockedFinding(members, closed);
  const hint =
    unusable.size + untried.size + older.size > 0
      ? '. Its UDP port must be open on both hosts'
      : ', although both ports are open';
  const name = members.get(host)?.name ?? host;
  return hostFinding('LINK_BROKEN', `None of its packets pass through WireGuard to ${name}${hint}`);
};

/** For the hosts that the probes of the tunnels do not reach through WireGuard. */
export const startPortWatch = (
  parts: ReadinessParts,
  { isOn, paths }: { isOn(): boolean; paths(): Paths },
): PathWatch => {
  const { runtime, members } = parts;
  const isUnused = (host: HostId): boolean => host !== members.self && !paths().tunnels.get(host)?.wireguard;
  return startPathWatch(runtime, {
    name: 'WireGuard ports',
    periodMs,
    targets: () => (isOn() ? hostsUp(members).filter(isUnused) : []),
    async probe(host, signal) {
      const { blocked, unusable } = await tryPorts(parts, [members.self], [host], signal);
      const why = unusable.get(host);
      if (why) return hostFinding('LINK_BROKEN', `It cannot encrypt to ${members.get(host)?.name}: ${why}`);
      return blocked[0] && blockedFinding(members, blocked[0]);
    },
  });
};
