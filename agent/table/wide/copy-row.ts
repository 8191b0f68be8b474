/**
 * Copies one row into a wide table, so that the copy loses against every change made there, however late it arrives.
 * The wide row is read before `source` is asked, and the copy can only replace what that read found.
 */
import { ShoalError } from '../../../proto/error.ts';
import type { Chance } from '../../runtime/ports.ts';
import { changeRoundsMax } from '../limits.ts';
import type { Rows } from '../port.ts';
import { withView } from '../quorum/view.ts';
import type { Lead } from '../registers/lead.ts';
import { type Coordinator, readLww } from '../rows/read-row.ts';
import { digest } from '../storage/keys.ts';
import { changeIdBytes, unwrapValue, wrapValue } from '../storage/row.ts';

export interface CopyWorld extends Coordinator {
  readonly chance: Chance;
  readonly lead: Lead;
}

/** `source` must give undefined once a client may have changed the wide row. Nothing is copied then. */
export type CopyRow<Row> = (
  partitionKey: string,
  sortKey: string,
  source: () => Promise<Row | undefined>,
) => Promise<void>;

/**
 * `Registers.change` would retry on a newer value, and bring a deleted record back. This sets against one exact
 * value, and no value ever recurs.
 */
export const registerCopier =
  <Row>(world: CopyWorld, table: string, encode: (row: Row) => Uint8Array): CopyRow<Row> =>
  async (partitionKey, sortKey, source) => {
    const target = { place: world.findPlace(table, partitionKey), sortKey, isLoser: false };
    let seen = await world.lead({ ...target, set: null }, []);
    for (let round = 0; round < changeRoundsMax; round++) {
      const row = unwrapValue(seen.value) ? undefined : await source();
      if (row === undefined) return;
      const value = wrapValue(world.chance.bytes(changeIdBytes), encode(row));
      const set = { expected: seen.value && digest(seen.value), value, replaces: null, base: null };
      seen = await world.lead({ ...target, set }, seen.lineage);
      if (seen.kind !== 'stale') return;
    }
    throw new ShoalError('CONTENDED', `Cannot copy a record of table "${table}": it keeps changing`);
  };

/** The stamp is the lowest that the owners accept, which depends on how far they have collected garbage. */
export const lwwCopier =
  <Row>(world: CopyWorld, table: string, rows: Pick<Rows<Row>, 'putAt'>): CopyRow<Row> =>
  async (partitionKey, sortKey, source) => {
    const place = world.findPlace(table, partitionKey);
    const { newest, closedMs } = await withView(world, place, (view) => readLww(world, view, place, sortKey));
    const row = newest ? undefined : await source();
    if (row === undefined) return;
    const stamp = { wallMs: Math.max(closedMs, 0) + 1, count: 0, host: world.self };
    await rows.putAt(partitionKey, sortKey, row, stamp);
  };
