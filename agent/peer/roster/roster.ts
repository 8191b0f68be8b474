/**
 * The hosts allowed in, as this host knows them: the one writer of `roster.json`. Each change is on disk before it is
 * seen in memory, so no host is let in or shut out that a crash could forget. It asks nobody: connections are decided
 * by it in any partition. How steps come about: `roster-vote.ts`; why they are believed: `roster-chain.ts`.
 *
 * Two chains can part in one way only: an operator forced a host out here while a majority elsewhere decided
 * something. What was voted then replaces what was forced, and of two forced steps one wins on all hosts.
 */

import { ShoalError } from '../../../proto/error.ts';
import type { ClusterId, HostId } from '../../../proto/ids.ts';
import {
  type RosterPosition,
  type RosterStep,
  RosterSteps,
  type RosterTale,
} from '../../../proto/message/roster.ts';
import type { Files } from '../../base/files.ts';
import { serial } from '../../base/serial.ts';
import { type AcceptorState, type Answer, emptyState } from '../../register/acceptor.ts';
import { majorityOf, type Voters } from '../../register/voters.ts';
import { earliestMs } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { checker } from '../check.ts';
import {
  forcedStepsMax,
  forkStepsTold,
  rosterChangesWaitingMax,
  rosterStepsDropped,
  rosterStepsKeptMax,
} from '../limits.ts';
import { expiryWatch } from './expiry-watch.ts';
import { type IsNeeded, isOver, overstays } from './overstay.ts';
import {
  applyStep,
  faultOf,
  isVoted,
  type RosterMember,
  type RosterState,
  snapshotOf,
  stepDigest,
} from './roster-chain.ts';
import { foldSteps, readRoster, writeRoster } from './roster-file.ts';

export type { RosterMember } from './roster-chain.ts';

export interface Roster {
  readonly clusterId: ClusterId;
  /** How far this host knows the chain. */
  position(): RosterPosition;
  has(hostId: HostId): boolean;
  /** Is it on the roster, or was it once? The last 512 changes at least are remembered. */
  hasHad(hostId: HostId): boolean;
  /** Former members, as far back as `hasHad` remembers. */
  removed(): readonly HostId[];
  list(): readonly RosterMember[];
  /** After each change, with the steps that are new: none where a host's time has run out. Returns its own cancellation. */
  onChange(listener: (fresh: readonly RosterStep[]) => void): () => void;
}

export interface Learned {
  readonly fresh: readonly RosterStep[];
  /** Steps before these are missing here. */
  readonly isBehind: boolean;
}

export interface OwnRoster extends Roster {
  /** Has its time run out? It may stay a while where it is needed. */
  isOver(hostId: HostId): boolean;
  /** Who may not go when its time has run out. Default nobody. */
  setNeeded(isNeeded: IsNeeded): void;
  state(): RosterState;
  /** Who votes on the next step. */
  voters(): Voters;
  /** All that a newcomer needs. */
  tale(): RosterTale;
  /** What a host that stands there lacks, as far as it is kept. */
  stepsAfter(position: RosterPosition): readonly RosterStep[];
  /**
   * Steps from a peer, or agreed here: checked, verified, taken as far as they follow. `isGone`: may a step that was
   * forced give up this host? Throws BAD_REQUEST.
   */
  learn(steps: unknown, isGone: (host: HostId) => boolean | Promise<boolean>): Promise<Learned>;
  /** False: what it voted is not known here, so it votes no more until `renewed`. */
  readonly knowsVotes: boolean;
  /** The others have let it vote anew by a step of this life: on what follows that it has never voted. On disk when it resolves. */
  renewed(): Promise<void>;
  /**
   * Decides on the vote about the step after `at`, for which `from` asked; the new state is on disk when it resolves.
   * Throws CONTENDED.
   */
  vote(
    at: RosterPosition,
    decide: (held: AcceptorState, state: RosterState) => Answer,
    from: HostId,
  ): Promise<Answer['reply']>;
  stop(): void;
}

const checkSteps = checker('roster steps', RosterSteps);
const isAt = (state: RosterState, { version, digest }: RosterPosition): boolean =>
  state.version === version && state.digest === digest;

/** Throws DAMAGED when the file cannot be read. */
export const openRoster = async (
  world: { readonly runtime: Pick<Runtime, 'clock' | 'log' | 'timers'>; readonly self: HostId },
  settings: {
    readonly directory: string;
    readonly files?: Files | undefined;
    readonly clusterId: ClusterId;
    /** Default yes. */
    readonly mayVote?: (() => boolean) | undefined;
  },
): Promise<OwnRoster> => {
  const { clock, log } = world.runtime;
  const { clusterId, directory, files } = settings;
  const changes = serial('roster', rosterChangesWaitingMax);
  const listeners = new Set<(fresh: readonly RosterStep[]) => void>();
  const stored = await readRoster(directory, clusterId, files);
  let { base, steps, state } = stored;
  let { host } = stored;
  let vote = host === world.self ? stored.vote : null;
  if (host !== world.self)
    log.warn(
      'this host has lost its roster votes, and votes again once the other hosts readmit it as a voter',
      {
        host,
      },
    );
  /**
   * Of one or two voters every majority has all the others in: what they hold is all that can have been decided, and they
   * were asked when this host's own proposal comes to it.
   */
  const mayVote = (from: HostId): boolean =>
    host === world.self || (from === world.self && state.voters.length <= 2);

  const digestOf = (step: RosterStep): string => stepDigest(clusterId, step);
  const tell = (fresh: readonly RosterStep[]): void => {
    for (const listener of listeners) listener(fresh);
  };
  const overstaying = overstays(clock, () => state.members);
  const isIn = (member: RosterMember | undefined): boolean =>
    member !== undefined && (!isOver(member, earliestMs(clock)) || overstaying.has(member.hostId));
  const expiry = expiryWatch(world.runtime, {
    ...{ members: () => state.members, isIn },
    isOver: (member) => isOver(member, earliestMs(clock)),
    changed: () => tell([]),
  });

  const refuse = (step: RosterStep, why: string): undefined => {
    log.warn('roster step refused', { version: step.version, by: step.by, why });
  };

  /** The chain after one more step; undefined where it is refused. */
  const grown = (
    chain: { readonly steps: readonly RosterStep[]; readonly state: RosterState },
    step: RosterStep,
    isGone: (step: RosterStep) => boolean,
  ): typeof chain | undefined => {
    let { steps: kept, state: before } = chain;
    if (step.version <= before.version) {
      const at = step.version - base.version - 1;
      const mine = kept[at];
      if (!mine || digestOf(mine) === digestOf(step)) return chain;
      const wins = mine.forced && (!step.forced || digestOf(step) < digestOf(mine));
      if (!wins) return refuse(step, `another step ${step.version} is known here`);
      kept = kept.slice(0, at);
      before = foldSteps(clusterId, base, kept);
    }
    const fault = faultOf(clusterId, before, step);
    if (fault) return refuse(step, fault);
    if (!isVoted(clusterId, before, step) && !(step.forced && isGone(step)))
      return refuse(
        step,
        step.forced ? 'the host that it removes is still reachable' : 'no majority has voted for it',
      );
    return { steps: [...kept, step], state: applyStep(clusterId, before, step) };
  };

  /** Inside `changes`. */
  const take = async (
    told: readonly RosterStep[],
    isGone: (step: RosterStep) => boolean,
  ): Promise<Learned> => {
    let chain: { readonly steps: readonly RosterStep[]; readonly state: RosterState } = { steps, state };
    let isBehind = false;
    for (const step of told) {
      isBehind = step.version > chain.state.version + 1;
      const next = isBehind ? undefined : grown(chain, step, isGone);
      if (!next) break;
      chain = next;
    }
    if (chain.state === state) return { fresh: [], isBehind };
    const fresh = chain.steps.filter((step, at) => step !== steps[at]);
    const given = steps.filter((step, at) => step !== chain.steps[at]);
    const dropped = chain.steps.length > rosterStepsKeptMax ? rosterStepsDropped : 0;
    const nextBase = foldSteps(clusterId, base, chain.steps.slice(0, dropped));
    const nextSteps = chain.steps.slice(dropped);
    await writeRoster(directory, { host, base: nextBase, steps: nextSteps, vote: null }, files);
    [base, steps, state, vote] = [nextBase, nextSteps, chain.state, null];
    for (const { version, change } of given)
      log.error('a forced roster change was discarded: a majority decided otherwise', { version, ...change });
    for (const { version, change, by, forced } of fresh)
      log[change.kind === 'remove' ? 'warn' : 'info'](`roster: ${change.kind}`, {
        ...{ version, by, forced, host: change.hostId },
        ...('name' in change && { name: change.name }),
      });
    expiry.look();
    tell(fresh);
    return { fresh, isBehind };
  };

  return {
    clusterId,
    state: () => state,
    voters: () => majorityOf(state.voters),
    position: () => ({ version: state.version, digest: state.digest }),
    has: (hostId) => isIn(state.members.get(hostId)),
    hasHad: (hostId) => state.members.has(hostId) || steps.some(({ change }) => change.hostId === hostId),
    removed: () =>
      [
        ...new Set(state.members.keys()).union(new Set(steps.map(({ change }) => change.hostId as HostId))),
      ].filter((hostId) => !isIn(state.members.get(hostId))),
    list: () => [...state.members.values()].filter(isIn),
    isOver(hostId) {
      const member = state.members.get(hostId);
      return member !== undefined && isOver(member, earliestMs(clock));
    },
    setNeeded: overstaying.setNeeded,
    tale: () => ({ base: snapshotOf(base), steps: [...steps] }),
    stepsAfter(position) {
      const at = position.version - base.version;
      const isOnChain = at === 0 ? isAt(base, position) : at > 0 && steps[at - 1] !== undefined;
      const mine = steps[at - 1];
      if (isOnChain && (at === 0 || (mine && digestOf(mine) === position.digest))) return steps.slice(at);
      return steps.slice(-forkStepsTold);
    },
    async learn(value, isGone) {
      const told = checkSteps(value);
      for (const [at, { version }] of told.entries())
        if (version !== (told[0]?.version ?? 0) + at)
          throw new ShoalError('BAD_REQUEST', 'Cannot read roster steps: they have gaps');
      const gone = new Set<HostId>();
      const doubtful = told.filter((step) => step.forced && step.version > base.version);
      for (const { change } of doubtful.slice(-forcedStepsMax)) {
        const given = change.hostId as HostId;
        // Who is off here already was given up once.
        if (!state.members.has(given) || (await isGone(given))) gone.add(given);
      }
      return changes.run(() => take(told, ({ change }) => gone.has(change.hostId as HostId)));
    },
    get knowsVotes() {
      return host === world.self;
    },
    renewed: () =>
      changes.run(async () => {
        await writeRoster(directory, { host: world.self, base, steps, vote }, files);
        host = world.self;
      }),
    vote: (at, decide, from) =>
      changes.run(async () => {
        if (settings.mayVote?.() === false)
          throw new ShoalError(
            'BUSY',
            'Cannot vote on the roster: this host has not yet verified that its data is current',
          );
        if (!isAt(state, at) || !mayVote(from))
          throw new ShoalError(
            'CONTENDED',
            `Cannot vote on roster step ${at.version + 1}: this host is at version ${state.version}`,
          );
        const held = vote ?? emptyState;
        const answer = decide(held, state);
        if (answer.state !== held) {
          await writeRoster(directory, { host, base, steps, vote: answer.state }, files);
          vote = answer.state;
        }
        return answer.reply;
      }),
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    stop: expiry.stop,
  };
};
