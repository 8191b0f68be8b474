/**
 * The key-value port on a virtual disk, with the real store's meaning: transactions are grouped, and visible and
 * resolved only when they are durable. A log of records, each with its checksum: after a crash the first damaged or
 * missing record ends it, as nothing behind it was ever acknowledged.
 */
import { crc32 } from 'node:zlib';
import { groupCommit } from '../../agent/store/group-commit.ts';
import type { KeyValue, KeyValueWriter } from '../../agent/store/key-value.ts';
import { memoryKeyValue } from '../../agent/store/memory-key-value.ts';
import { codec } from '../../proto/codec.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Disk } from './disk.ts';
import type { Host } from './node.ts';

interface Change {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

const record = codec<readonly Change[]>('simulated log record');
const sumLength = 4;

const seal = (body: Uint8Array): Uint8Array => {
  const sealed = Buffer.alloc(sumLength + body.length);
  sealed.writeUInt32LE(crc32(body));
  sealed.set(body, sumLength);
  return sealed;
};

/** Undefined: damaged. An empty file is no record, though its checksum would fit. */
const unseal = (bytes: Uint8Array): Uint8Array | undefined => {
  const body = bytes.subarray(sumLength);
  if (body.length === 0) return undefined;
  const sum = Buffer.from(bytes.buffer, bytes.byteOffset, sumLength).readUInt32LE();
  return sum === crc32(body) ? body : undefined;
};

const replay = (writer: KeyValueWriter, changes: readonly Change[]): void => {
  for (const { key, value } of changes)
    if (value) writer.put(key, value);
    else writer.delete(key);
};

/** Of one record of the log; undefined behind its end. A record without `text` in it is not decoded, and gives none. */
export const durableChanges = (disk: Disk, place: number, text: string): readonly Change[] | undefined => {
  const bytes = disk.durable(`log ${place}`);
  const body = bytes && unseal(bytes);
  if (!body) return undefined;
  return Buffer.from(body.buffer, body.byteOffset, body.length).includes(text) ? record.decode(body) : [];
};

/** Resolves when all that was written before is durable. */
export const flush = (host: Host): Promise<void> => {
  const { promise, resolve } = Promise.withResolvers<void>();
  host.disk.sync(() => {
    host.world.wake();
    resolve();
  });
  return promise;
};

/** Recovers what the disk holds. `wait`: what stands between writing and acknowledging; tests plant bugs there. */
export const simKeyValue = (host: Host, wait: (host: Host) => Promise<void> = flush): KeyValue => {
  let records = 0;
  const recover = (): Change[] => {
    const changes: Change[] = [];
    for (;;) {
      const bytes = host.disk.read(`log ${records}`);
      const body = bytes && unseal(bytes);
      if (!body) break;
      changes.push(...record.decode(body));
      records++;
    }
    // A whole record behind the first bad one would come back to life once the gap is filled.
    for (const name of host.disk.names())
      if (name.startsWith('log ') && Number(name.slice(4)) >= records) host.disk.write(name, undefined);
    return changes;
  };
  const visible = memoryKeyValue((writer) => replay(writer, recover()));

  const group = groupCommit(visible, async (changes) => {
    if (host.disk.full) throw new ShoalError('DISK_FULL', 'Cannot write to the store: the disk is full');
    const copies = changes.map(({ key, value }) => ({
      key: Uint8Array.from(key),
      value: value ? Uint8Array.from(value) : null,
    }));
    host.disk.write(`log ${records++}`, seal(record.encode(copies)));
    await wait(host);
    await visible.transact((writer) => replay(writer, copies));
  });
  return {
    get: visible.get,
    range: visible.range,
    async transact(work) {
      host.world.wake();
      return await group.transact(work);
    },
    close: group.close,
  };
};
