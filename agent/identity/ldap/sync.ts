/**
 * Which host makes the next pass over a domain, and when. One register for each directory holds a turn, which says how
 * long the next must wait. Each host counts that by its own monotonic clock, from when it first read the turn.
 * A running pass gives up before its turn can be taken. A host whose pass has failed leaves the next ones to the others.
 */
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import { deadline } from '../../base/deadline.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { openLease } from '../../flow/lease.ts';
import { watchRecord } from '../../membership/bulletin.ts';
import { type Duty, type DutyMembers, openDuty } from '../../membership/duty.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { Tables } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import { ldapLookMs, ldapPassesMax, ldapPassMs, ldapPeriodMs, ldapTurnMs, pageRowsMax } from '../limits.ts';
import type { AnswerMark } from './answer.ts';
import { type PassParts, runPass } from './pass.ts';
import { ldapSettingsOf } from './settings.ts';

interface State {
  readonly turn: string;
  readonly isRunning: boolean;
  /** The configuration has changed since the last pass began, or that pass left work. */
  readonly isDue: boolean;
  readonly passes: number;
  readonly outage?: Outage | undefined;
  readonly last?: AnswerMark | undefined;
  /** Set anew by each change that an admin has accepted, until a pass that began after it has ended. */
  readonly accepted?: string | undefined;
  readonly withheld?: Pick<Outage, 'domainName' | 'text'> | undefined;
}

interface Outage {
  readonly domainName: string;
  readonly text: string;
  readonly lastAtMs: number;
  /** Summed from pass to pass, so that neither a jump of a clock nor a cluster that was off counts. */
  readonly forMs: number;
}

export interface Sync {
  /** Runs a change of a domain's configuration that may concern a directory, and has a pass follow it. */
  configuring<Result>(domainId: string, change: () => Promise<Result>, isAccepted: boolean): Promise<Result>;
  /** Makes the passes that are due. Resolves with the time until the next look. */
  reconcile(signal: AbortSignal): Promise<number>;
  start(signal: AbortSignal): void;
  findings(): CheckResult[];
}

const partition = 'all';
const turnOf = (state: State | undefined): string | undefined => state?.turn;

export const openSync = (runtime: Runtime, tables: Tables, parts: PassParts, members?: DutyMembers): Sync => {
  const { clock } = runtime;
  const { directory } = parts;
  const states = tables.registers<State>({ name: 'identity.directory', wide: 6 });
  const newTurn = (): string => Buffer.from(runtime.chance.bytes(9)).toString('base64url');
  const known = new Map<string, { readonly state: State; readonly seenAtMs: number }>();
  const dutyOf = (domainId: string): Duty =>
    openDuty({ runtime, members }, { name: `directory ${domainId}` });
  let loop: Reconciler | undefined;

  const note = (domainId: string, state: State | undefined): void => {
    const before = known.get(domainId);
    const seenAtMs = before && before.state.turn === state?.turn ? before.seenAtMs : clock.monotonicMs();
    if (state) known.set(domainId, { state, seenAtMs });
    else known.delete(domainId);
  };

  const nameOf = async (id: string): Promise<string> => (await directory.domain(id))?.name ?? id;

  const outageAfter = async (domainId: string, before: Outage | undefined, text: string): Promise<Outage> => {
    const nowMs = clock.wallMs();
    const sinceMs = Math.min(Math.max(0, nowMs - (before?.lastAtMs ?? nowMs)), ldapPeriodMs + ldapTurnMs);
    const domainName = await nameOf(domainId);
    return { domainName, text, lastAtMs: nowMs, forMs: (before?.forMs ?? 0) + sinceMs };
  };

  const takeTurn = async (domainId: string, seen: State, stopping: AbortSignal): Promise<void> => {
    const turn = newTurn();
    using limit = deadline('finish the pass', ldapPassMs, stopping, runtime.timers.after);
    const lease = openLease<State>((next) => states.change(partition, domainId, next), turnOf, turn);
    const begun = await lease.take(seen, (old) => old && { ...old, turn, isRunning: true, isDue: false });
    note(domainId, begun);
    if (!lease.holds(begun)) return;

    let { outage, last, withheld } = begun;
    let [isRemoved, hasMore, isDone] = [false, false, false];
    try {
      const settings = ldapSettingsOf(await directory.configs.get(domainId, ''));
      const pass = { domainId, settings, number: begun.passes, outageMs: outage?.forMs ?? 0 };
      const isAccepted = begun.accepted !== undefined;
      const { fault, ...result } = await runPass(parts, { ...pass, last, isAccepted, signal: limit.signal });
      outage = fault === undefined ? undefined : await outageAfter(domainId, outage, fault);
      withheld = result.withheld ? { domainName: await nameOf(domainId), text: result.withheld } : undefined;
      last = result.mark ?? last;
      [isRemoved, isDone] = [!settings, true];
      if (outage) dutyOf(domainId).passOn();
    } catch (error) {
      hasMore = limit.signal.aborted;
      if (!hasMore) {
        runtime.log.warn('Cannot copy a directory, retrying later', { domainId, error });
        dutyOf(domainId).passOn();
      }
    }
    const next = newTurn();
    const ended = await lease.change((state) => {
      if (isRemoved && !state.isDue) return undefined;
      return {
        turn: next,
        isRunning: false,
        isDue: state.isDue || hasMore,
        passes: state.passes + 1,
        outage,
        last,
        withheld,
        accepted: isDone && state.accepted === begun.accepted ? undefined : state.accepted,
      };
    });
    note(domainId, ended);
  };

  const read = () => Array.fromAsync(walkRows(states, partition, { limit: pageRowsMax }));
  const watch = watchRecord(members, { name: 'directories', periodMs: ldapLookMs, read });

  const reconcile: Sync['reconcile'] = async (signal) => {
    const copy = [...known].map(([sortKey, { state }]) => ({ sortKey, row: state }));
    copy.sort((a, b) => (a.sortKey < b.sortKey ? -1 : 1));
    const restMs = watch.restMs(copy);
    const rows = restMs > 0 ? copy : await read();
    const now = new Map(rows.map(({ sortKey, row }) => [sortKey, row]));
    for (const domainId of new Set([...known.keys(), ...now.keys()])) note(domainId, now.get(domainId));
    const own = () => [...known].filter(([domainId]) => dutyOf(domainId).mayClaim());
    const due = own().filter(([, { state, seenAtMs }]) => {
      const waitMs = state.isRunning ? ldapTurnMs : state.isDue ? 0 : ldapPeriodMs;
      return clock.monotonicMs() - seenAtMs >= waitMs;
    });
    await mapLimit(due, ldapPassesMax, ([domainId, { state }]) => takeTurn(domainId, state, signal));
    if (known.size === 0) return restMs || ldapPeriodMs;
    return own().some(([, { state }]) => state.isDue && !state.isRunning) ? 0 : restMs || ldapLookMs;
  };

  const markDue = (domainId: string, accepted?: string): Promise<unknown> => {
    const first = { turn: newTurn(), isRunning: false, passes: 0 };
    return states.change(partition, domainId, (state) => ({ ...(state ?? first), isDue: true, accepted }));
  };

  return {
    reconcile,
    async configuring(domainId, change, isAccepted) {
      // Before, so that a crash leaves no directory without its register. After, for a pass that began in between.
      await markDue(domainId);
      const result = await change();
      await markDue(domainId, isAccepted ? newTurn() : undefined);
      watch.doubt();
      loop?.poke();
      return result;
    },
    start(signal) {
      loop = startReconciler(
        { runtime, reconcile },
        { name: 'directories', periodMs: ldapLookMs, firstAfterMs: ldapLookMs, backoffPeriodsMax: 1 },
      );
      signal.addEventListener('abort', loop.stop);
    },
    findings: () =>
      [...known].flatMap(([id, { state }]) => {
        const problem = state.outage ?? state.withheld;
        if (!problem) return [];
        const { domainName: name, text } = problem;
        return clusterFinding(
          'LOGIN_SOURCE_DOWN',
          `The directory of domain ${name} ${state.outage ? 'is unusable' : 'is not fully believed'}: ${text}`,
          { type: 'login-source', id, name },
        );
      }),
  };
};
