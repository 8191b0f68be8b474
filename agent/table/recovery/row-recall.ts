/**
 * How an owner has back what it held of rows that it cannot read any more. To such a row it answers nothing: of that one row it is an
 * acceptor that has forgotten, and an owner that lost what it acknowledged. So it asks as one that lost its disk asks for all of them (`rebirth.ts`):
 *
 *   new life ── floor and life noted at owners - quorum + 1 others ── their rows ── still in the same life?
 *     ── the newest of them in its place; a register that no quorum holds alike under the floor, a ballot of this host
 *
 * A row that brought a damaged one along is asked for as well. Where nobody has the damaged one, nobody acknowledged the two of them:
 * both go, or readers would meet the first without the second.
 */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { NamedRow, RowState } from '../../../proto/message/row.ts';
import { toHex } from '../../base/bytes.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { type Ballot, ballotSource, maxBallot } from '../../register/ballot.ts';
import { countLives, type Lives, recallNeeded } from '../../register/lives.ts';
import type { OwnerSet, Partition, Ring } from '../../ring/port.ts';
import type { Chance, Log } from '../../runtime/ports.ts';
import { healRowsMax } from '../limits.ts';
import { bringersOf } from '../owner/companions.ts';
import { readCutoff } from '../owner/cutoff.ts';
import { isGrowing } from '../owner/heirs.ts';
import { nextLife, noteLife, noteLives, raiseFloor, readLives } from '../owner/life-notes.ts';
import { mergeRows } from '../owner/merge-rows.ts';
import type { OwnerWorld } from '../owner/owner-world.ts';
import type { Outbox } from '../quorum/outbox.ts';
import { digest, encodeSortKey, type RowName, rowName } from '../storage/keys.ts';
import { checkBody } from '../storage/row-body.ts';
import { replaceDamaged } from './damaged-rows.ts';
import { nextFloor } from './floor-ballot.ts';
import { isRegister, lwwFrom, registerFrom, type Told } from './told-row.ts';

export interface RecallWorld extends OwnerWorld {
  readonly self: HostId;
  readonly ring: Pick<Ring, 'ownerSets' | 'newest'>;
  readonly outbox: Outbox;
  readonly chance: Pick<Chance, 'random'>;
  readonly log: Log;
}

/** Another owner's word: its rows, each with those that it brings along, and up to where it has collected. */
interface Heard {
  readonly cutoff: number;
  readonly rows: readonly (readonly [RowName, readonly NamedRow[]])[];
}

const textOf = ({ group, sortKey }: RowName): string => toHex(rowName(group, sortKey));

/** `recall(partition, rows, ringLife)` puts back those of the damaged rows that others can tell, and gives how many are left. */
export const rowRecall = (world: RecallWorld) => {
  const { self, ring, keyValue, findPlace, outbox, log } = world;
  const ballots = ballotSource(self, () => world.chance.random());
  /** Rows that this host has asked others for, and not all of them were heard. */
  const asked = new Set<string>();
  let above: Ballot | null = null;

  /** This host knows what it has said of the layouts: where a read may use one set alone, all that it can have vouched for is there. */
  const setsAsked = (partition: Partition): readonly OwnerSet[] => {
    const all = ring.ownerSets(partition);
    const complete = all.filter((set) => set.complete);
    return complete.length > 0 ? complete : all;
  };
  const isIn = (sets: readonly OwnerSet[], hosts: (host: HostId) => boolean, need: typeof recallNeeded) =>
    sets.every(({ owners, quorum }) => owners.filter(hosts).length >= need(owners, quorum));

  const hear = async (
    host: HostId,
    partition: Partition,
    rows: readonly RowName[],
    recall: (host: HostId) => Promise<void>,
  ): Promise<Heard> => {
    await recall(host);
    const { cutoff } = await outbox.ask<'cutoff'>(host, ring.newest, { do: 'cutoff', partition });
    const answers = await mapLimit(rows, healRowsMax, async (row) => {
      const keys = [digest(rowName(row.group, row.sortKey))];
      try {
        const answer = await outbox.ask<'fetch'>(host, ring.newest, { do: 'fetch', partition, keys });
        for (const { state } of answer.rows) if (state.kind === 'lww') checkBody(state.value);
        return [[row, answer.rows] as const];
      } catch (thrown) {
        // It has lost that one, too.
        if (hasCode(thrown, 'DAMAGED')) return [];
        throw thrown;
      }
    });
    // Had it died meanwhile, what it showed would not be what it told.
    await recall(host);
    return { cutoff, rows: answers.flat() };
  };

  /** Undefined while too few have told theirs. */
  const stateFrom = (
    partition: Partition,
    told: Told,
    ballot: Ballot,
  ): { readonly state: RowState | null } | undefined => {
    if (!isIn(setsAsked(partition), (host) => told.has(host), recallNeeded)) return undefined;
    const own = readCutoff(keyValue, partition);
    const grows = (row: NamedRow): boolean => isGrowing(keyValue, findPlace, row);
    if (!isRegister(told)) return { state: lwwFrom(told, own, grows) };
    const isQuorum = (holds: (host: HostId) => boolean): boolean =>
      isIn(ring.ownerSets(partition), holds, (_owners, quorum) => quorum);
    return { state: registerFrom(told, own, ballot, isQuorum) };
  };

  /**
   * The life in which this host asks for them: it has never answered for one of them in it. Those that it asked for in vain have
   * theirs, so no life is lost on owners that are away.
   */
  const lifeFor = async (rows: readonly string[], ringLife: number): Promise<number> => {
    const held = readLives(keyValue)[self];
    if (held !== undefined && rows.every((row) => asked.has(row))) return held;
    const life = nextLife(keyValue, self, ringLife);
    if (life === undefined)
      throw new ShoalError('DAMAGED', 'Cannot repair more rows: too many are damaged. Replace this disk');
    await keyValue.transact((writer) => noteLife(writer, self, life));
    for (const row of rows) asked.add(row);
    return life;
  };

  /** What the others hold of these rows, as far as they can be told. */
  const askOthers = async (partition: Partition, rows: readonly RowName[], life: number) => {
    const ballot = nextFloor(ballots, above);
    const counts = countLives();
    const lives: Lives[] = [];
    const heard = new Map<HostId, Heard>();
    const recall = async (host: HostId): Promise<void> => {
      const ask = { do: 'recall' as const, partition, life, ballot };
      const { promised } = await outbox.ask<'recall'>(host, ring.newest, ask, (from, noted = {}) => {
        lives.push(noted);
        return counts(from, noted);
      });
      above = maxBallot(above, promised as Ballot | null);
      if (promised) throw new ShoalError('CONTENDED', `Cannot ask ${host}: it has promised a newer ballot`);
    };
    const others = new Set(setsAsked(partition).flatMap(({ owners }) => owners));
    others.delete(self);
    let cause: unknown;
    const hearFrom = async (host: HostId): Promise<void> => {
      try {
        heard.set(host, await hear(host, partition, rows, recall));
      } catch (thrown) {
        cause = thrown;
      }
    };
    // All at once, for the same reason as in `rebirth.ts`.
    await Promise.all([...others].map(hearFrom));
    return { ballot, lives, heard, cause };
  };

  const nameOf = ({ table, partitionKey, sortKey }: NamedRow): string =>
    textOf({ group: findPlace(table, partitionKey).group, sortKey: encodeSortKey(sortKey) });
  /** What others hold of the rows, and what these bring along (`companions.ts`). */
  const answersOn = (row: RowName, heard: ReadonlyMap<HostId, Heard>) => {
    const told = new Map<HostId, { readonly row: NamedRow | undefined; readonly cutoff: number }>();
    const companions: NamedRow[] = [];
    for (const [host, { cutoff, rows }] of heard) {
      const found = rows.find(([of]) => of === row)?.[1];
      if (found) told.set(host, { row: found.at(-1), cutoff });
      companions.push(...(found?.slice(0, -1) ?? []));
    }
    return { told, companions };
  };

  return async (partition: Partition, damaged: readonly RowName[], ringLife: number): Promise<number> => {
    // Who is alone has nobody to ask.
    if (setsAsked(partition).some(({ owners }) => owners.every((owner) => owner === self)))
      return damaged.length;
    const bringers = damaged.flatMap((row) => bringersOf(findPlace, keyValue, partition, row));
    const rows = [...new Map([...damaged, ...bringers].map((row) => [textOf(row), row])).values()];
    const life = await lifeFor(rows.map(textOf), ringLife);
    let answer = await askOthers(partition, rows, life);
    // The first ballot is a guess.
    if (hasCode(answer.cause, 'CONTENDED')) answer = await askOthers(partition, rows, life);
    const { ballot, lives, heard, cause } = answer;
    const found = rows.flatMap((row) => {
      const { told, companions } = answersOn(row, heard);
      const state = stateFrom(partition, told, ballot);
      return state ? [{ ...row, ...state, companions }] : [];
    });
    // Who holds a row holds its companions: those that are damaged here as well come back with it.
    const names = new Set(rows.map(textOf));
    const foundNames = new Set(found.map(textOf));
    const isThere = (name: string): boolean => !names.has(name) || foundNames.has(name);
    const back = found.filter(
      ({ companions, state, ...row }) =>
        companions.map(nameOf).every(isThere) &&
        (state || bringersOf(findPlace, keyValue, partition, row).map(textOf).every(isThere)),
    );
    const others = back.flatMap(({ companions }) => companions).filter((row) => !names.has(nameOf(row)));
    if (others.length > 0) await mergeRows(world, partition, others);
    if (back.length > 0) {
      await keyValue.transact((writer) => {
        world.checkReady(partition);
        for (const each of lives) noteLives(writer, each);
        raiseFloor(writer, partition, ballot);
        replaceDamaged(writer, partition, back, (row) => bringersOf(findPlace, writer, partition, row));
      });
      for (const row of back) asked.delete(textOf(row));
      log.info('damaged rows repaired', { partition, rows: back.length });
    }
    const mended = new Set(back.map(textOf));
    const left = damaged.filter((row) => !mended.has(textOf(row))).length;
    if (left > 0) log.warn('damaged rows wait for other owners', { partition, rows: left, error: cause });
    return left;
  };
};
