/** Which of this host's stray rows an owner has no need of: it holds that version or a newer one, or it has collected the row. */
import type { HostId } from '../../../proto/ids.ts';
import type { NamedRow, RowState } from '../../../proto/message/row.ts';
import { toHex } from '../../base/bytes.ts';
import { type Ballot, isBelow } from '../../register/ballot.ts';
import type { Partition } from '../../ring/port.ts';
import type { Collected } from '../owner/cutoff.ts';
import { type FenceKey, fenceKeys, fenceTableOf, isFenceTable } from '../owner/fence.ts';
import type { Outbox } from '../quorum/outbox.ts';
import { digest, digestBytes, encodeSortKey, type FindPlace, isHeir, rowName } from '../storage/keys.ts';
import { compareLww, type StoredRow } from '../storage/row.ts';
import { leafOf } from '../storage/tree.ts';

export interface StrayRow extends StoredRow {
  readonly table: string;
  readonly partitionKey: string;
  readonly sortKey: Uint8Array;
  readonly keyDigest: Uint8Array;
}

export interface HeldByWorld {
  readonly outbox: Outbox;
  readonly findPlace: FindPlace;
  splits(table: string): boolean;
}

export interface AskedOwner {
  readonly host: HostId;
  readonly layout: number;
  readonly partition: Partition;
  readonly collected: Collected;
}

/** The owner's marks in the leaves of these rows, by key digest. The rest of a very long leaf is left out. */
const marksAt = async (
  outbox: Outbox,
  { host, layout, partition }: AskedOwner,
  rows: readonly StrayRow[],
): Promise<ReadonlyMap<string, string>> => {
  const leaves = [...new Set(rows.map(({ keyDigest }) => leafOf(keyDigest)))];
  const pages = await Promise.all(
    leaves.map((leaf) => outbox.ask<'leaf'>(host, layout, { do: 'leaf', partition, leaf, after: null })),
  );
  const marks = new Map<string, string>();
  for (const { rows: bytes } of pages)
    for (let at = digestBytes; at < bytes.length; at += 2 * digestBytes)
      marks.set(toHex(bytes.subarray(at - digestBytes, at)), toHex(bytes.subarray(at, at + digestBytes)));
  return marks;
};

const digestOf = (
  findPlace: FindPlace,
  { table, partitionKey }: Pick<NamedRow, 'table' | 'partitionKey'>,
  sortKey: Uint8Array,
): Uint8Array => digest(rowName(findPlace(table, partitionKey).group, sortKey));

/** The owner's versions of these rows, by key digest. */
const statesAt = async (
  { outbox, findPlace }: HeldByWorld,
  { host, layout, partition }: AskedOwner,
  digests: readonly Uint8Array[],
): Promise<ReadonlyMap<string, RowState>> => {
  const states = new Map<string, RowState>();
  for (let at = 0; at < digests.length;) {
    const keys = digests.slice(at);
    const { rows, taken } = await outbox.ask<'fetch'>(host, layout, { do: 'fetch', partition, keys });
    for (const row of rows)
      states.set(toHex(digestOf(findPlace, row, encodeSortKey(row.sortKey))), row.state);
    at += Math.max(1, taken);
  }
  return states;
};

const isAsNew = (theirs: RowState | undefined, mine: RowState): boolean => {
  if (mine.kind === 'lww') return theirs?.kind === 'lww' && compareLww(theirs, mine) >= 0;
  const ballot: Ballot | null = (theirs?.kind === 'register' && theirs.accepted?.ballot) || null;
  return !isBelow(ballot, mine.accepted?.ballot ?? null);
};

/** Takes at most `strayRowsMax` rows. Throws what asking the owner throws. */
export const heldBy = async (
  world: HeldByWorld,
  owner: AskedOwner,
  rows: readonly StrayRow[],
): Promise<readonly StrayRow[]> => {
  const marks = await marksAt(world.outbox, owner, rows);
  const differing = rows.filter(({ keyDigest, mark }) => marks.get(toHex(keyDigest)) !== toHex(mark));
  const fenceDigest = ({ table, partitionKey }: StrayRow, key: FenceKey): Uint8Array =>
    digestOf(world.findPlace, { table: fenceTableOf(table), partitionKey }, fenceKeys[key]);
  const wanted = differing.flatMap((row) => [
    row.keyDigest,
    ...(world.splits(row.table) ? [fenceDigest(row, 'gone'), fenceDigest(row, 'grown')] : []),
  ]);
  const states = await statesAt(world, owner, [...new Map(wanted.map((key) => [toHex(key), key])).values()]);
  const hasFence = (row: StrayRow, key: FenceKey): boolean =>
    world.splits(row.table) && states.has(toHex(fenceDigest(row, key)));

  const isNeeded = (row: StrayRow): boolean => {
    const { state } = row;
    if (isAsNew(states.get(toHex(row.keyDigest)), state)) return false;
    if (state.kind === 'register')
      return !isBelow(state.accepted?.ballot ?? null, owner.collected.cleared ?? null);
    if (!isFenceTable(row.table) && hasFence(row, 'gone')) return false;
    const isExemptFromCutoff = isHeir(row.partitionKey) && !hasFence(row, 'grown');
    return isExemptFromCutoff || state.stamp.wallMs > owner.collected.cutoff;
  };
  const needed = new Set(differing.filter(isNeeded));
  return rows.filter((row) => !needed.has(row));
};
