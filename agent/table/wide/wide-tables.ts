/**
 * Tables whose schema says `wide` (docs/design/wide-tables.md). Each is two plain tables: the one of format 1 and
 * one in the wide partitions. `stage.ts` chooses between them.
 */
import { ShoalError } from '../../../proto/error.ts';
import { migratingCodec } from '../../membership/migrations.ts';
import { changeRoundsMax } from '../limits.ts';
import type { RegisterSchema, Registers, RowSchema, Rows, Tables } from '../port.ts';
import { seenOf } from '../registers/joint-change.ts';
import type { Lead } from '../registers/lead.ts';
import { digest, type FindPlace, isSubTable, type Place, wideName } from '../storage/keys.ts';
import { changeIdBytes, unwrapValue, wrapValue } from '../storage/row.ts';
import { type Mover, type MoverWorld, type MovingTable, openMover } from './mover.ts';
import { openStage } from './stage.ts';

export const openWideTables = (
  world: MoverWorld & { readonly lead: Lead; readonly findPlace: FindPlace },
  plain: Tables,
): Tables & Mover => {
  const stage = openStage({ ...world, registers: plain.registers });
  const moving = new Map<string, MovingTable>();
  const mover = openMover(world, stage, moving);
  /** Below the stamp of any real write, so a late copy changes nothing. */
  const oldestStamp = { wallMs: 1, count: 0, host: world.ring.self };
  let isStarted = false;

  const add = <Row>(name: string, table: MovingTable<Row>): void => {
    if (isStarted)
      throw new Error(`wide table "${name}" is opened after the start, so the move would miss it`);
    moving.set(name, table);
  };

  /**
   * `Registers.change` cannot tell a deleted register from one that was never written, and would bring a deleted
   * record back. This replaces only an empty value from before the switch, and no value ever recurs.
   */
  const copyRegister = async (place: Place, sortKey: string, bytes: Uint8Array): Promise<void> => {
    let seen = seenOf(null, true);
    for (let round = 0; round < changeRoundsMax; round++) {
      const value = wrapValue(world.chance.bytes(changeIdBytes), bytes);
      const set = { expected: seen.value && digest(seen.value), value, replaces: null, base: null };
      const outcome = await world.lead({ place, sortKey, set, isLoser: false }, seen.lineage);
      seen = seenOf(outcome, true);
      if (outcome.kind !== 'stale' || unwrapValue(seen.value) || (await stage.progress())) return;
    }
    throw new ShoalError('CONTENDED', `Cannot copy a record of table "${place.table}": it keeps changing`);
  };

  return {
    ...mover,
    start() {
      isStarted = true;
      mover.start();
    },

    registers<Row>(schema: RegisterSchema): Registers<Row> {
      const name = wideName(schema.name);
      const places = { old: plain.registers<Row>(schema), wide: plain.registers<Row>({ ...schema, name }) };
      const { encode } = migratingCodec<Row>(schema, world.formats);
      add(schema.name, {
        old: places.old,
        copy: (key, { sortKey, row }) => copyRegister(world.findPlace(name, key), sortKey, encode(row)),
        deleteOld: (key, { sortKey }) => places.old.change(key, sortKey, () => undefined),
      });
      return {
        get: (...args) => stage.read(places, (table) => table.get(...args)),
        range: (...args) => stage.read(places, (table) => table.range(...args)),
        change: (...args) => stage.write(places, (table) => table.change(...args)),
      };
    },

    rows<Row>(schema: RowSchema<Row>): Rows<Row> {
      if (schema.splits || isSubTable(schema.name))
        throw new Error(`wide table "${schema.name}" can neither split nor be a sub-table`);
      const places = {
        old: plain.rows(schema),
        wide: plain.rows({ ...schema, name: wideName(schema.name) }),
      };
      add(schema.name, {
        old: places.old,
        copy: (key, { sortKey, row }) => places.wide.putAt(key, sortKey, row, oldestStamp),
        deleteOld: (key, { sortKey }) => places.old.delete(key, sortKey),
      });
      const putAt: Rows<Row>['putAt'] = (...args) => stage.write(places, (table) => table.putAt(...args));
      return {
        // The methods that are not replaced below are for split tables and sub-tables.
        ...places.wide,
        get: (...args) => stage.read(places, (table) => table.get(...args)),
        range: (...args) => stage.read(places, (table) => table.range(...args)),
        tally: (...args) => stage.read(places, (table) => table.tally(...args)),
        digest: (...args) => stage.read(places, (table) => table.digest(...args)),
        put: (...args) => stage.write(places, (table) => table.put(...args)),
        delete: (...args) => stage.write(places, (table) => table.delete(...args)),
        putAt,
        async getForPut(key, sortKey) {
          const found = await stage.read(places, (table) => table.getForPut(key, sortKey));
          return { ...found, put: (row) => putAt(key, sortKey, row, found.stamp()) };
        },
      };
    },
  };
};
