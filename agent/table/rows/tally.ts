/**
 * Sums of a group in time that does not depend on its rows: each owner keeps them with a digest of all its rows.
 * Equal digests of a quorum, equal rows, and the sums are those of every write that was acknowledged before.
 *
 * Where the digests differ, a write is under way or an owner has missed some. Ask once more, then let an owner
 * compare the partition with the others by Merkle tree, which costs in proportion to the difference. After that
 * each of them holds all that any of them held when it began, so even if new writes made them differ again the sums
 * of one of them count everything that was acknowledged before. Only where an owner has missed so much that this
 * takes longer than `tallyPatienceMs` is the answer what that owner knows so far: a sum that is late is worse.
 */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { AnswerOf } from '../../../proto/message/table.ts';
import { compareBytes } from '../../base/bytes.ts';
import { ownersOf } from '../../register/quorum.ts';
import type { Timers } from '../../runtime/ports.ts';
import { splitPollMs, tallyPatienceMs } from '../limits.ts';
import type { Tally } from '../port.ts';
import type { View } from '../quorum/view.ts';
import { groupOf, type Place } from '../storage/keys.ts';
import type { PagesWorld } from './pages.ts';

type Sums = AnswerOf<'tally'>;
type TallyWorld = PagesWorld & { readonly self: HostId; readonly timers: Pick<Timers, 'after' | 'sleep'> };

export const tallyGroup = async (world: TallyWorld, view: View, place: Place): Promise<Tally> => {
  try {
    return await countWithout(undefined, world, view, place);
  } catch (thrown) {
    if (!hasCode(thrown, 'DISK_FULL')) throw thrown;
    // An owner that can take nothing in stays behind; the others count without it.
    for (const full of ownersOf(view.sets))
      try {
        return await countWithout(full, world, view, place);
      } catch (other) {
        // Perhaps it is another one that is full.
        if (!hasCode(other, 'DISK_FULL')) throw other;
      }
    throw thrown;
  }
};

/** `full`: an owner that is not asked. */
const countWithout = async (
  full: HostId | undefined,
  world: TallyWorld,
  view: View,
  place: Place,
): Promise<Tally> => {
  let answers = await askSums(world, view, place, full);
  if (!agree(answers)) answers = await askSums(world, view, place, full);
  if (!agree(answers)) {
    const hosts = [...answers.keys()];
    const leader = hosts.includes(world.self) ? world.self : (hosts[0] as HostId);
    const others = hosts.filter((host) => host !== leader);
    await withPatience(world, reconcile(world, view, place, leader, others));
    const sums = await world.outbox.ask<'tally'>(leader, view.layout, { do: 'tally', ...groupOf(place) });
    return { rows: sums.rows, weight: sums.weight };
  }
  const [{ rows, weight } = { rows: 0, weight: 0 }] = answers.values();
  return { rows, weight };
};

/** Owners cannot compare a partition while they split it, so this waits for them as long as the tally does. */
const reconcile = async (
  world: TallyWorld,
  view: View,
  place: Place,
  leader: HostId,
  others: HostId[],
): Promise<void> => {
  for (let waitedMs = 0; waitedMs <= tallyPatienceMs; waitedMs += splitPollMs)
    try {
      await world.outbox.ask<'reconcile'>(leader, view.layout, {
        do: 'reconcile',
        partition: place.partition,
        with: others,
      });
      return;
    } catch (thrown) {
      if (!hasCode(thrown, 'PARTITION_SPLIT')) throw thrown;
      await world.timers.sleep(splitPollMs);
    }
};

/** What all rows of the group are. Undefined where the owners do not agree now. */
export const digestGroup = async (
  world: PagesWorld,
  view: View,
  place: Place,
): Promise<string | undefined> => {
  const answers = await askSums(world, view, place);
  const [first] = answers.values();
  return first && agree(answers) ? Buffer.from(first.digest).toString('hex') : undefined;
};

const askSums = (
  world: PagesWorld,
  view: View,
  place: Place,
  full?: HostId,
): Promise<ReadonlyMap<HostId, Sums>> =>
  world.poller.poll({
    ...{ action: () => `count table "${place.table}"`, sets: view.sets, order: 'nearest' },
    async ask(host, counts) {
      if (host === full) throw new ShoalError('DISK_FULL', `Host ${host} is left out: its disk is full`);
      return world.outbox.ask<'tally'>(host, view.layout, { do: 'tally', ...groupOf(place) }, counts);
    },
  });

const withPatience = (world: Pick<TallyWorld, 'timers'>, work: Promise<unknown>): Promise<void> =>
  new Promise((resolve, reject) => {
    const cancel = world.timers.after(tallyPatienceMs, resolve);
    work.then(() => resolve(), reject).finally(cancel);
  });

const agree = (answers: ReadonlyMap<HostId, Sums>): boolean => {
  const [first, ...rest] = answers.values();
  return first !== undefined && rest.every(({ digest }) => compareBytes(digest, first.digest) === 0);
};
