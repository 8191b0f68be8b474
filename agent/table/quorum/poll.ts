/**
 * Asking owners until a quorum of each live owner set has answered.
 *
 *  - `all`: everybody at once. For writes: the third copy must be written anyway, and a dead owner costs nothing.
 *  - `nearest`: as few as make a quorum, this host first, then the quickest of late; the others only when one fails
 *    or takes much longer than usual. For reads: a host that has just been killed costs one hedge.
 *
 * Hosts that membership calls dead are asked only where the others cannot make a quorum: the members are gossip, and
 * may be wrong.
 */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Members } from '../../membership/port.ts';
import { type CountLives, countLives } from '../../register/lives.ts';
import { hasQuorum, ownersOf, type QuorumSet } from '../../register/quorum.ts';
import type { Clock, Timers } from '../../runtime/ports.ts';
import { favouriteTimes, hedgeMs, hedgeMsMax, hedgeTimes } from '../limits.ts';
import { type Question, type Slowness, slowness } from './slowness.ts';

interface PollOptions<Answer> {
  /** For messages: `read row "a" of table "object"`. */
  readonly action: () => string;
  readonly sets: readonly QuorumSet[];
  readonly ask: (host: HostId, counts: CountLives) => Promise<Answer>;
  readonly order: 'all' | 'nearest';
  /** Where the answers count together with those of another poll. */
  readonly counts?: CountLives;
}

export interface Poller {
  /** At least a quorum in each set. Throws QUORUM_MISSED, or what an owner said where that was decisive: STALE_LAYOUT, RANGE_MOVED, CONFLICT, DISK_FULL. */
  poll<Answer>(options: PollOptions<Answer>): Promise<ReadonlyMap<HostId, Answer>>;
}

export const poller = (world: {
  readonly self: HostId;
  readonly members: Pick<Members, 'isReachable'>;
  readonly timers: Pick<Timers, 'after'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}): Poller => {
  const slow = slowness(world.clock);
  const isHere = (host: HostId): boolean => host === world.self || world.members.isReachable(host);
  /** The other host that the last read chose. Reads of one moment share a message only if they choose the same. */
  let favourite: HostId | undefined;
  const distance = (host: HostId): number =>
    host === world.self
      ? -1
      : (isHere(host) ? 0 : 1e9) + slow.of(host) / (host === favourite ? favouriteTimes : 1);
  /** By insertion: they are three, as a rule. */
  const byDistance = (hosts: readonly HostId[]): readonly HostId[] => {
    const sorted: HostId[] = [];
    const distances: number[] = [];
    for (const host of hosts) {
      const far = distance(host);
      let at = sorted.length;
      for (; at > 0 && (distances[at - 1] as number) > far; at--) {
        sorted[at] = sorted[at - 1] as HostId;
        distances[at] = distances[at - 1] as number;
      }
      sorted[at] = host;
      distances[at] = far;
    }
    favourite = sorted[sorted[0] === world.self ? 1 : 0];
    return sorted;
  };

  return {
    poll(options) {
      const { sets, order } = options;
      const owners = order === 'all' ? ownersOf(sets) : byDistance(ownersOf(sets));
      const here = owners.every(isHere) ? owners : owners.filter(isHere);
      return new Poll(slow, options, owners, here).begin(world.timers);
    },
  };
};

/** Every read and write of a row is one, several for each call of an API: it makes few objects. */
class Poll<Answer> {
  private readonly slow: Slowness;
  private readonly options: PollOptions<Answer>;
  private readonly counts: CountLives;
  /** In the order of asking: all, and those that membership does not call dead. */
  private readonly owners: readonly HostId[];
  private readonly here: readonly HostId[];
  private readonly asked: HostId[] = [];
  private readonly answers = new Map<HostId, Answer>();
  private readonly outcome = Promise.withResolvers<ReadonlyMap<HostId, Answer>>();
  private failures: Map<HostId, unknown> | undefined;
  private cancelHedge: (() => void) | undefined;
  private isOver = false;

  constructor(
    slow: Slowness,
    options: PollOptions<Answer>,
    owners: readonly HostId[],
    here: readonly HostId[],
  ) {
    this.slow = slow;
    this.options = options;
    this.counts = options.counts ?? countLives();
    this.owners = owners;
    this.here = here;
  }

  begin(timers: Pick<Timers, 'after'>): Promise<ReadonlyMap<HostId, Answer>> {
    const { owners, here } = this;
    const { sets, order } = this.options;
    if (here !== owners && !hasQuorum(sets, new Set(here))) this.ask(owners);
    else this.ask(order === 'all' ? here : fewest(sets, here));
    if (owners.length === 0) this.finish();
    else if (this.asked.length < here.length)
      this.cancelHedge = timers.after(this.waitMs(), () => this.ask(here));
    return this.outcome.promise;
  }

  private waitMs(): number {
    let waitMs = hedgeMs;
    for (const host of this.asked) waitMs = Math.max(waitMs, hedgeTimes * this.slow.usualMs(host));
    return Math.min(waitMs, hedgeMsMax);
  }

  private ask(hosts: readonly HostId[]): void {
    for (const host of hosts) {
      if (this.asked.includes(host)) continue;
      this.asked.push(host);
      const question = this.slow.ask(host);
      this.options.ask(host, this.counts).then(
        (answer) => this.answered(question, answer),
        (thrown) => this.failed(question, thrown),
      );
    }
  }

  private answered(question: Question, answer: Answer): void {
    this.slow.answered(question);
    this.answers.set(question.host, answer);
    if (hasQuorum(this.options.sets, this.answers)) this.finish();
  }

  /** Asks everybody who is there, then, where they can't make a quorum any more, everybody. */
  private failed(question: Question, thrown: unknown): void {
    this.slow.failed(question);
    this.failures = (this.failures ?? new Map()).set(question.host, thrown);
    const areEnough = (hosts: readonly HostId[]): boolean =>
      hasQuorum(this.options.sets, { has: (host) => hosts.includes(host) && !this.failures?.has(host) });
    this.ask(this.here);
    if (!areEnough(this.here)) this.ask(this.owners);
    if (!areEnough(this.owners)) this.finish();
  }

  private finish(): void {
    // Node is told of each promise that is resolved a second time, as by the third owner of every write.
    if (this.isOver) return;
    this.isOver = true;
    this.cancelHedge?.();
    const { action, sets } = this.options;
    if (hasQuorum(sets, this.answers)) this.outcome.resolve(this.answers);
    else this.outcome.reject(missed(action(), sets, this.failures ?? new Map()));
  }
}

/** The shortest beginning of the list that holds a quorum in each set, without those that add nothing to it. */
const fewest = (sets: readonly QuorumSet[], hosts: readonly HostId[]): readonly HostId[] => {
  const [only] = sets;
  if (only && sets.length === 1) return hosts.slice(0, only.quorum);
  const chosen: HostId[] = [];
  for (const host of hosts) {
    const needed = sets.some(
      ({ owners, quorum }) =>
        owners.includes(host) && owners.filter((owner) => chosen.includes(owner)).length < quorum,
    );
    if (needed) chosen.push(host);
  }
  return chosen;
};

const decisiveCodes = ['STALE_LAYOUT', 'RANGE_MOVED', 'CONFLICT', 'DISK_FULL'] as const;

const missed = (
  action: string,
  sets: readonly QuorumSet[],
  failures: ReadonlyMap<HostId, unknown>,
): ShoalError => {
  const causes = [...failures.values()];
  const decisive = causes.find((cause) => hasCode(cause, ...decisiveCodes));
  if (decisive) return decisive as ShoalError;
  const last = causes.at(-1);
  const need = sets.map(({ owners, quorum }) => `${quorum} of ${owners.length}`).join(' and ');
  return new ShoalError(
    'QUORUM_MISSED',
    `Cannot ${action}: ${need ? `${need} replicas are needed, ${failures.size} failed` : 'this host knows of no replicas'}` +
      (last instanceof Error ? ` (${last.message})` : ''),
    { details: { failed: [...failures.keys()] }, cause: last },
  );
};
