/** Planted bugs of restore points and backups. */
import { emptyRoot } from '../../../agent/disk/record.ts';
import { instead } from '../instead.ts';
import type { DiskBug } from '../program/disk-host.ts';

/** Whoever reads the register sees no root in the points of that kind, once a newer point exists. */
const overlooking =
  (kind: string): DiskBug =>
  (world) => {
    const forget = (record) => {
      const newer = record?.snapshots
        .filter(({ id, isPending }) => id.startsWith('point') && !isPending)
        .at(-1);
      const isOld = (each) => record.snapshots.indexOf(each) < record.snapshots.indexOf(newer);
      const hide = (each) => (each.id.startsWith(kind) && isOld(each) ? { ...each, root: emptyRoot } : each);
      return record && { ...record, snapshots: record.snapshots.map(hide) };
    };
    const registers = (schema) => {
      const table = world.tables.registers(schema);
      return instead(table, { get: async (...key) => forget(await table.get(...key)) });
    };
    return { ...world, tables: instead(world.tables, { registers }) };
  };

export const pointBugs = {
  'a cut that is accepted after its hold has ended': {
    seen: /is not one instant/,
    plant: (world) => {
      const request = (to, method, body, options) =>
        world.rpc.request(to, method, method === 'disk.cut' ? { ...body, mark: null } : body, options);
      return { ...world, rpc: instead(world.rpc, { request }) };
    },
  },
  'a sweep that ignores older restore points': {
    seen: /reading point.*no replica is intact/,
    plant: overlooking('point'),
  },
  'a sweep that ignores the point of a running backup': {
    seen: /copying backup.*no replica is intact/,
    plant: overlooking('backup'),
  },
} satisfies Record<string, { seen: RegExp; plant: DiskBug }>;
