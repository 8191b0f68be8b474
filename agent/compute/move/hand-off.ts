/**
 * A host gives one server away, and its other guests run on. It needs no watcher: it stops or freezes the machine itself,
 * and then takes the lease's term out of the record, which lets any host take the server over. Call it under the server's
 * lock. To run the machine again, the host must first write a term into the record, so only one of the two happens.
 */
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Hypervisor } from '../../hypervisor/port.ts';
import { roomOf } from '../capacity/server-room.ts';
import { type LeaseHolder, noTerm } from '../lease/holder.ts';
import { needsLease } from '../record/disks.ts';
import { isEvacuating } from '../record/move-transitions.ts';
import type { Server } from '../record/server.ts';
import { buildElsewhere } from './alternates.ts';
import { askTakeOver, type EvacuationParts, markEvacuating, noteProblem } from './failover.ts';
import { abort, changeMove } from './move-record.ts';
import { claimTried, findTarget, problemOf, rankTargets, type Search } from './targets.ts';

/** The guard looks four times a second. */
const [freezeWaitMs, freezePollMs] = [5 * secondMs, 250];

export interface HandOffParts extends EvacuationParts {
  readonly hypervisor: Pick<Hypervisor, 'power' | 'setPower'>;
  readonly lease: Pick<LeaseHolder, 'guard'>;
}

export interface Departure {
  /** It names this host. */
  readonly why: string;
  /** Its start has failed here, or hangs. One that hangs may yet give it a process. */
  readonly start?: 'failed' | 'hangs' | undefined;
  /** Without another host, it waits in ERROR for one, or for this one's repair. Otherwise it stays as it is. */
  readonly waits: boolean;
  /** The members of its affinity group leave too. */
  readonly withGroup?: boolean;
  /** Hosts that it must not go to. */
  readonly not?: readonly string[];
  /** For a caller without the server's lock. It stops the machine in its own way, and calls `then` while it cannot run. */
  withFence?(then: () => Promise<void>): Promise<void>;
}

const cannotStop = (why: string): ShoalError =>
  new ShoalError('NO_CAPACITY', `Its host must be powered off, because it cannot stop the server (${why})`);

/** When it resolves, the machine does not run until this host says so. Freezing can be undone, so it is preferred. */
const fence = async (
  { runtime, hypervisor, lease }: HandOffParts,
  server: Server,
  { start }: Departure,
): Promise<void> => {
  const { id } = server;
  const failureOf = (work: Promise<void>): Promise<string | undefined> =>
    work.then(
      () => undefined,
      ({ message }: Error) => message,
    );
  const isGone = async (): Promise<boolean> => ((await hypervisor.power(id)) ?? 'stopped') === 'stopped';
  if (start !== 'hangs' && (await isGone())) return;
  if (start === 'hangs' || needsLease(server)) {
    const failure = await failureOf(lease.guard(id, noTerm));
    for (let waitedMs = 0; failure === undefined && waitedMs < freezeWaitMs; waitedMs += freezePollMs) {
      if (['stopped', 'frozen', undefined].includes(await hypervisor.power(id))) return;
      await runtime.timers.sleep(freezePollMs);
    }
    if (start === 'hangs') throw cannotStop(failure ?? 'the guard does not freeze it');
  }
  // On a read-only disk the process ends, and the removal of its files fails.
  const failure = await failureOf(hypervisor.setPower(id, 'stopped', { isForced: true }));
  if (!(await isGone())) throw cannotStop(failure ?? 'its process does not end');
};

const searchFor = (server: Server, { withGroup = false, not = [] }: Departure): Search => ({
  room: roomOf(server),
  only: isEvacuating(server) ? (server.move?.target ?? null) : null,
  withGroup,
  rules: [{ why: 'have failed to start it', allows: ({ hostId }) => !not.includes(hostId) }],
});

/** For a server that fails over, or is being evacuated. False if nothing was tried. Otherwise `seen` is outdated. */
export const handOff = async (parts: HandOffParts, seen: Server, departure: Departure): Promise<boolean> => {
  const { why, start, waits } = departure;
  const isPointless = async (): Promise<boolean> =>
    (await rankTargets(parts, seen, searchFor(seen, departure))).candidates.length === 0;
  if (!waits && !isEvacuating(seen) && (await isPointless())) return false;
  const server = await markEvacuating(parts, seen, (current) => current.wanted === seen.wanted, start && why);
  if (!server) return true;
  const { withFence = (then) => fence(parts, server, departure).then(then) } = departure;
  let hasTarget = false;
  const problem = await problemOf(
    findTarget(parts, server, searchFor(server, departure), async (host) => {
      await claimTried(parts, host, server);
      hasTarget = true;
      await withFence(async () => {
        await changeMove(parts, server, isEvacuating, (current) => ({ ...current, leaseTerm: undefined }));
        await askTakeOver(parts, host, server, noTerm);
      });
    }),
  );
  if (problem === undefined) return true;
  // With local disks, an administrator has asked for it, and must hear what holds it up.
  if (waits || (hasTarget && !needsLease(server)))
    await noteProblem(
      parts,
      server,
      `${problem} ${why}. The server will start as soon as a host can run it.`,
    );
  else await abort(parts, server, 'error', problem);
  return true;
};

/** For a server that is being built. False if no host takes it. */
export const handOffBuild = (parts: HandOffParts, seen: Server, departure: Departure): Promise<boolean> =>
  buildElsewhere(parts, seen, { why: departure.why, release: () => fence(parts, seen, departure) });
