/**
 * Does this host reach the ports of each host that is up? SWIM hides a bad link, because its helpers go round it.
 * Silence may also be a slow or restarting host, at either end. So while a probe waits, a control must keep answering
 * promptly: for the peer port another host that pings the same target, and for its other ports the target's peer port.
 *
 * A link that loses large packets stalls the peer connections too, so SWIM calls the host suspect and dead. The bulk port is
 * therefore probed in these states as well, and a knock on it, which needs no such connection, also serves as its control.
 *
 * Rejected: counting SWIM's relayed acks. An overloaded host causes them too, and they say nothing of the bulk port.
 */
import { hasCode, ShoalError } from '../../proto/error.ts';
import { type CheckResult, hostFinding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import { orAbort } from '../base/or-abort.ts';
import type { BulkFault } from '../peer/bulk/port-probe.ts';
import type { Rpc } from '../peer/port.ts';
import { type PathWatch, startPathWatch } from '../runtime/path-watch.ts';
import type { Runtime } from '../runtime/ports.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { clockMethod } from './clock/poll.ts';
import { openLossProbe } from './loss-probe.ts';
import type { Members } from './port.ts';

/** Pings the host that the request names, and says whether it has answered within a second. */
export const witnessMethod = 'members.witness';
const peerPeriodMs = 5 * secondMs;
/** A probe of the bulk port costs a TLS handshake. */
const bulkPeriodMs = 15 * secondMs;
/** Only the journal's copies and the search for a moved host need it. */
const discoveryPeriodMs = 15 * secondMs;
const pingMs = 3 * secondMs;
/** A control that takes longer shows a slow host. */
const controlMs = secondMs;
/** Before the first control, so that a healthy path costs none, and between two. */
const controlGapMs = 250;
/** Between two probes out of turn. Overloaded hosts suspect each other all the time. */
const urgentGapMs = 5 * secondMs;
/** Longer than a few rounds of probes, of which one may fail to tell. */
const heardForMs = 15 * secondMs;

export interface PortProbeParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Pick<Members, 'self' | 'list' | 'get' | 'isReachable' | 'onChange'>;
  /** Undefined if the cluster is small enough to connect to all hosts. */
  neighbours(): readonly HostId[] | undefined;
  probeBulk(host: HostId): Promise<BulkFault | undefined>;
  knock(host: HostId, timeoutMs: number, until?: 'connect'): Promise<boolean>;
  /** Resolves with the address that stays silent. Absent: this host runs no discovery. */
  readonly probeDiscovery?: ((host: HostId) => Promise<string | undefined>) | undefined;
}

export interface PortProbes extends PathWatch {
  /** The hosts that have just answered small packets, but not large ones, or only some. They are not dead, whatever SWIM says. */
  heard(): HostId[];
  /** Does it keep losing the large packets to most hosts? */
  isCutOff(): boolean;
}

/**
 * What `probe` finds, if `control` has held for all of its time and once more after it. A probe that passes, but so
 * slowly that two controls have passed meanwhile, gives `late`.
 */
const controlled = async <Fault>(
  { timers }: Runtime,
  probe: Promise<Fault | undefined>,
  control: () => Promise<boolean>,
  late?: Fault,
): Promise<Fault | undefined> => {
  for (let controls = 0; ; controls++) {
    const gap = Promise.withResolvers<undefined>();
    const cancel = timers.after(controlGapMs, () => gap.resolve(undefined));
    const ended = await Promise.race([probe.then((fault) => ({ fault })), gap.promise]).finally(cancel);
    // A stalled target answers the probe and one control together.
    if (ended && !ended.fault) return controls >= 2 ? late : undefined;
    if (!(await control())) return undefined;
    if (ended) return ended.fault;
  }
};

export const startPortProbes = (parts: PortProbeParts): PortProbes => {
  const { runtime, rpc, members } = parts;
  const nameOf = (host: HostId): string => members.get(host)?.name ?? host;
  const { clock } = runtime;
  const bulkTargets = (): HostId[] =>
    (parts.neighbours() ?? members.list().map(({ hostId }) => hostId))
      .filter((host) => host !== members.self && members.get(host)?.state !== 'left')
      .sort();
  const targets = (): HostId[] => bulkTargets().filter((host) => members.isReachable(host));

  /** A refusal is an answer too, as from an older agent. */
  const answers = (host: HostId, timeoutMs: number, signal: AbortSignal): Promise<boolean> =>
    rpc.request(host, clockMethod, {}, { timeoutMs, signal }).then(
      () => true,
      (error: unknown) => hasCode(error, 'NOT_IMPLEMENTED'),
    );
  rpc.handle(witnessMethod, (_from, host, signal) => {
    if (typeof host === 'string') return answers(host as HostId, controlMs, signal);
    throw new ShoalError('BAD_REQUEST', 'Cannot ping a host: expected its id');
  });

  /** The last one that has helped is asked again: another may be behind the same bad link. */
  let helpful: HostId | undefined;
  const probePeer = async (host: HostId, signal: AbortSignal): Promise<CheckResult | undefined> => {
    const others = targets().filter((other) => other !== host);
    const witness =
      others.find((other) => other === helpful) ??
      others[Math.floor(runtime.chance.random() * others.length)];
    if (!witness) return undefined;
    const isHeard = async (): Promise<boolean> => {
      const asking = rpc.request(witness, witnessMethod, host, { timeoutMs: controlMs, signal });
      const isAnswered =
        (await asking.catch(reportUnexpected(runtime, 'ask a witness to ping a host', 'NOT_IMPLEMENTED'))) ===
        true;
      helpful = isAnswered ? witness : undefined;
      return isAnswered;
    };
    const port = `the peer port of ${nameOf(host)}`;
    const broken = hostFinding('LINK_BROKEN', `It cannot reach ${port}, but other hosts can`);
    // TCP turns loss into delay.
    const lossy = hostFinding(
      'LINK_LOSSY',
      `Its packets to ${port} are lost or late, but those of other hosts are not`,
    );
    const probing = answers(host, pingMs, signal).then((isAnswered) => (isAnswered ? undefined : broken));
    return controlled(runtime, probing, isHeard, lossy);
  };

  /** When large packets to each host were last lost, unless some have arrived since. */
  const lostAtMs = new Map<HostId, number>();
  /** They answer the controls of a probe that still waits. SWIM's verdict may come before its end. */
  const answering = new Set<HostId>();
  const probeBulk = async (host: HostId, signal: AbortSignal): Promise<CheckResult | undefined> => {
    const probing = orAbort(parts.probeBulk(host), signal).then((found) => {
      if (!found?.isConnected) lostAtMs.delete(host);
      return found;
    });
    let isKnockAnswered = false;
    const isRunning = async (): Promise<boolean> => {
      const asking = members.isReachable(host) && answers(host, controlMs, signal);
      const knocking = orAbort(parts.knock(host, controlMs), signal).then((isAnswered) => {
        isKnockAnswered ||= isAnswered;
        return isAnswered;
      });
      const ways = [asking, knocking].map(async (way) => (await way) || Promise.reject());
      const isAnswered = await Promise.any(ways).catch(() => false);
      if (isAnswered) answering.add(host);
      return isAnswered;
    };
    const fault = await controlled(runtime, probing, isRunning).finally(() => answering.delete(host));
    // The kernel also connects for an agent that cannot accept, as when it is out of file descriptors.
    const losesLarge = fault?.isConnected && isKnockAnswered;
    // Another host may have the address of a dead one.
    if (!fault || !(losesLarge || members.isReachable(host))) return undefined;
    if (losesLarge) lostAtMs.set(host, clock.monotonicMs());
    const port = `the bulk port of ${nameOf(host)} at ${fault.address}`;
    return losesLarge
      ? hostFinding('LINK_DROPS_LARGE_PACKETS', `It connects to ${port}, but large packets do not arrive`)
      : hostFinding('LINK_BROKEN', `It cannot reach ${port}: ${fault.why}`);
  };

  const probeDiscovery = async (host: HostId, signal: AbortSignal): Promise<CheckResult | undefined> => {
    if (!parts.probeDiscovery) return undefined;
    const probing = orAbort(parts.probeDiscovery(host), signal);
    const address = await controlled(runtime, probing, () => answers(host, controlMs, signal));
    if (!address) return undefined;
    return hostFinding(
      'LINK_BROKEN',
      `It gets no answer from the discovery port of ${nameOf(host)} at ${address}/udp`,
    );
  };

  const bulk = startPathWatch(runtime, {
    name: 'bulk ports',
    periodMs: bulkPeriodMs,
    targets: bulkTargets,
    probe: probeBulk,
  });
  const lossProbe = openLossProbe({
    nameOf,
    answers: async (host, ...rest) => members.isReachable(host) && answers(host, ...rest),
    connects: (host, timeoutMs) => parts.knock(host, timeoutMs, 'connect'),
  });
  const loss = startPathWatch(runtime, {
    name: 'lost handshakes',
    periodMs: bulkPeriodMs,
    targets: bulkTargets,
    probe: lossProbe.probe,
  });
  let urgentAtMs = Number.NEGATIVE_INFINITY;
  const unfollow = members.onChange(({ hostId, state }) => {
    const isDue = state === 'suspect' && clock.monotonicMs() - urgentAtMs >= urgentGapMs;
    if (!isDue || !bulkTargets().includes(hostId)) return;
    urgentAtMs = clock.monotonicMs();
    bulk.probeNow(hostId);
    loss.probeNow(hostId);
  });

  const watches = [
    startPathWatch(runtime, { name: 'peer ports', periodMs: peerPeriodMs, targets, probe: probePeer }),
    bulk,
    loss,
    startPathWatch(runtime, {
      name: 'discovery ports',
      periodMs: discoveryPeriodMs,
      targets,
      probe: probeDiscovery,
    }),
  ];
  return {
    findings: () => watches.flatMap((watch) => watch.findings()),
    heard: () => [
      ...answering,
      ...bulkTargets().filter((host) => lossProbe.lossy.has(host)),
      ...[...lostAtMs].flatMap(([host, atMs]) => (clock.monotonicMs() - atMs < heardForMs ? host : [])),
    ],
    isCutOff() {
      if (!bulk.findings().some(({ code }) => code === 'LINK_DROPS_LARGE_PACKETS')) return false;
      const all = bulkTargets();
      return all.filter((host) => lostAtMs.has(host)).length > all.length / 2;
    },
    async stop() {
      unfollow();
      await Promise.all(watches.map((watch) => watch.stop()));
    },
  };
};
