/**
 * Records each death and return of a host as one event. Every host sees them, so a register holds the last one that
 * was recorded, and only the host whose compare-and-set changes it writes the event. The next few hosts by id try, so
 * it does not matter which of them are down.
 */

import { hasCode, ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import { drawUuid } from '../base/uuid.ts';
import type { Journal } from '../journal/port.ts';
import { derived, predecessorsOf } from '../membership/derived.ts';
import type { Formats } from '../membership/formats.ts';
import type { Member, Members } from '../membership/port.ts';
import { witnessMethod } from '../membership/port-probes.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import type { Tables } from '../table/port.ts';
import { asHeard } from './host-view.ts';

const recordersMax = 3;
const retryPeriodMs = 5 * secondMs;
/** One of them may have died too. */
const witnessesMax = 2;
/** A witness waits one second for its own ping. */
const witnessMs = 2 * secondMs;
const uptimeMethod = 'cluster.uptime';

interface Sighting {
  readonly isDown: boolean;
  readonly incarnation: number;
}

interface Recorded extends Sighting {
  /** Tells the writer that a change whose answer was lost was its own. */
  readonly token: string;
}

interface Pending extends Recorded {
  readonly member: Member;
  readonly atMs: number;
  readonly monotonicMs: number;
}

interface EventParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Members;
  readonly tables: Pick<Tables, 'registers'>;
  readonly journal: Pick<Journal, 'append'>;
  readonly formats: Pick<Formats, 'has'>;
  /** Can tables be read yet? */
  isReady(): boolean;
  /** See `PortProbes.heard`. */
  heard(): readonly HostId[];
}

/** A host returns with a higher incarnation than it died with, so a late observer cannot repeat an event. */
const follows = (
  seen: Sighting,
  { isDown, incarnation }: Sighting = { isDown: false, incarnation: 0 },
): boolean =>
  seen.isDown !== isDown && (seen.isDown ? seen.incarnation >= incarnation : seen.incarnation > incarnation);

/** The hosts whose events this one records: those before it by id, back to the third that is up. */
const subjectsOf = (members: Members): HostId[] => {
  const subjects: HostId[] = [];
  let upCount = 0;
  for (const { hostId } of predecessorsOf(members)) {
    subjects.push(hostId);
    if (members.isReachable(hostId) && ++upCount === recordersMax) break;
  }
  return members.isReachable(members.self) ? subjects : [];
};

export const startHostEvents = (parts: EventParts): Pick<Reconciler, 'stop'> => {
  const { runtime, rpc, members, journal } = parts;
  const { clock } = runtime;
  const register = parts.tables.registers<Recorded>({ name: 'host-liveness', wide: 6 });
  const ownSubjects = derived(members, () => subjectsOf(members));
  const startedMs = clock.monotonicMs();
  /** By host: its last death or return, after the one before it if that is not recorded yet. */
  const queues = new Map<HostId, Pending[]>();
  const lastSeen = new Map<HostId, boolean>();

  rpc.handle(uptimeMethod, () => clock.monotonicMs() - startedMs);

  const observe = (member: Member): void => {
    const { hostId, state, incarnation } = member;
    if (!members.get(hostId)) for (const known of [queues, lastSeen]) known.delete(hostId);
    const isDown = state === 'dead' || state === 'left';
    const isNews = state !== 'suspect' && incarnation > 0 && lastSeen.get(hostId) !== isDown;
    if (!isNews || hostId === members.self || !members.get(hostId)) return;
    lastSeen.set(hostId, isDown);
    if (!parts.formats.has('hostEvents')) return;
    const times = { atMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    const seen = { member, isDown, incarnation, token: drawUuid(runtime.chance), ...times };
    queues.set(hostId, [...(queues.get(hostId) ?? []).slice(-1), seen]);
    reconciler.poke();
  };

  /** Behind a lossy link, this host has a quorum and still sees healthy ones die. Throws BUSY unless a third host agrees. */
  const confirmSilence = async ({ hostId, name }: Member): Promise<void> => {
    const others = members.list().filter((other) => ![members.self, hostId].includes(other.hostId));
    if (others.length === 0) return;
    const asking = others
      .filter((other) => members.isReachable(other.hostId))
      .slice(0, witnessesMax)
      .map((witness) =>
        rpc
          .request(witness.hostId, witnessMethod, hostId, { timeoutMs: witnessMs })
          // An older agent cannot object.
          .catch((error: unknown) => (hasCode(error, 'NOT_IMPLEMENTED') ? false : undefined)),
      );
    const heard = await Promise.all(asking);
    if (heard.includes(true) || !heard.includes(false))
      throw new ShoalError('BUSY', `The other hosts do not confirm that ${name} is down`);
  };

  /**
   * A host that was cut off saw all others die. So a death that could not be recorded while it lasted, for lack of a
   * quorum, counts only if the agent has really started since.
   */
  const isBelieved = async (
    { member, isDown, monotonicMs }: Pending,
    signal: AbortSignal,
  ): Promise<boolean> => {
    if (member.state === 'left' || !isDown) return true;
    const isLate = clock.monotonicMs() - monotonicMs > retryPeriodMs;
    // The quorum is back before all hosts have refuted their deaths.
    if (isLate && !members.isReachable(member.hostId)) await runtime.timers.sleep(retryPeriodMs, signal);
    if (!members.isReachable(member.hostId)) return confirmSilence(member).then(() => true);
    return Number(await rpc.request(member.hostId, uptimeMethod, null)) < clock.monotonicMs() - monotonicMs;
  };

  const record = async (seen: Pending, signal: AbortSignal): Promise<void> => {
    const { member, isDown, incarnation, token, atMs } = seen;
    const { hostId, name, state } = member;
    const known = await register.get(hostId, 'last');
    if (known?.token !== token) {
      if (!follows(seen, known) || !(await isBelieved(seen, signal))) return;
      const row = { isDown, incarnation, token };
      const after = await register.change(hostId, 'last', (last) => (follows(seen, last) ? row : last));
      if (after?.token !== token) return;
    }
    journal.append({
      ...{ requestId: null, actor: null, target: hostId, outcome: 'done' },
      action: isDown ? 'host.down' : 'host.up',
      detail: {
        name,
        seenAt: new Date(atMs).toISOString(),
        ...(isDown && { state: state === 'left' ? 'stopped' : asHeard(member, parts.heard()).state }),
      },
    });
  };

  const recordAll = async (hostId: HostId, queue: readonly Pending[], signal: AbortSignal): Promise<void> => {
    for (const seen of queue) {
      await record(seen, signal);
      const rest = (queues.get(hostId) ?? []).filter((other) => other !== seen);
      if (rest.length > 0) queues.set(hostId, rest);
      else queues.delete(hostId);
    }
  };

  const reconcile = async (signal: AbortSignal): Promise<void> => {
    if (!parts.isReady()) return;
    const subjects = new Set(ownSubjects());
    const own = [...queues].filter(([hostId]) => subjects.has(hostId));
    // What fails stays queued. One host without a quorum must not hold up the events of the others.
    await Promise.allSettled(own.map(([hostId, queue]) => recordAll(hostId, queue, signal)));
  };

  const reconciler = startReconciler(
    { runtime, reconcile },
    { name: 'host events', periodMs: retryPeriodMs },
  );
  for (const member of members.list()) observe(member);
  const unfollow = members.onChange(observe);
  return {
    async stop() {
      unfollow();
      await reconciler.stop();
    },
  };
};
