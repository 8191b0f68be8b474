/** Planted bugs of replicated disks. */
import { openRecords } from '../../../agent/disk/record.ts';
import { instead } from '../instead.ts';
import { type DiskBug, logFolder } from '../program/disk-host.ts';

export const diskBugs = {
  'a takeover that skips the seal': (world, { disk }) => {
    const measure = (_from, { name }) => ({ length: disk.read(logFolder + name)?.length ?? null });
    const handle = (method, handler) => world.rpc.handle(method, method === 'disk.seal' ? measure : handler);
    return { ...world, rpc: instead(world.rpc, { handle }) };
  },

  'a flush that waits for one copy only': (world) => {
    const request = async (to, method, body, options) => {
      const answer = world.rpc.request(to, method, body, options);
      if (method !== 'disk.append') return answer;
      answer.catch(() => {});
      return null;
    };
    const put = async (to, method, path, options) => {
      world.bulk.request(to, method, path, { ...options, body: Buffer.from(options.body) }).catch(() => {});
      return { body: [] };
    };
    return { ...world, rpc: instead(world.rpc, { request }), bulk: { ...world.bulk, request: put } };
  },

  'a writer with a stale epoch that is accepted': (world) => {
    const registers = (schema) => {
      const table = world.tables.registers(schema);
      const forget = (record) => record && { ...record, lastWriter: null };
      return instead(table, {
        get: async (...key) => forget(await table.get(...key)),
        change: (shard, id, next) => table.change(shard, id, (record) => next(forget(record))),
      });
    };
    return { ...world, tables: instead(world.tables, { registers }) };
  },

  'a log that is trimmed before its packs are committed': (world) => {
    let table: unknown;
    const registers = (schema) => {
      table = world.tables.registers(schema);
      return table;
    };
    const put = async (id, body, user, claim) => {
      const record = await openRecords({ registers: () => table }).get(claim.id);
      for (const { hostId, name } of record?.segments.slice(0, -1).flatMap(({ copies }) => copies) ?? [])
        world.rpc.notify(hostId, 'disk.drop', { name });
      return world.chunks.put(id, body, user, claim);
    };
    return { ...world, tables: instead(world.tables, { registers }), chunks: { ...world.chunks, put } };
  },
} satisfies Record<string, DiskBug>;
