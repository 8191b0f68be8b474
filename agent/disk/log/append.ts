/** Appending to another host's copy. Short appends are requests. Long ones take the bulk channel, which copies less. */
import { crc32 } from 'node:zlib';
import { ShoalError } from '../../../proto/error.ts';
import type { Bulk, BulkBody } from '../../peer/port.ts';
import { giveBuffer, takeBuffer } from '../buffers.ts';
import type { Calls } from '../calls.ts';
import { logMessageBytesMax } from '../limits.ts';
import type { Copy } from '../record.ts';
import type { LogCopies } from './copies.ts';

/** Throws GONE if the copy is sealed or missing, DISK_FULL, and what a request throws. */
export type Append = (copy: Copy, at: number, bytes: Uint8Array, sync: boolean) => Promise<void>;

const prefix = 'disk-log';
const headers = { at: 'x-shoal-at', sync: 'x-shoal-sync', checksum: 'x-shoal-crc32' } as const;
const bulkTimeoutMs = 5_000;

const receive = async (body: BulkBody, buffer: Uint8Array): Promise<Uint8Array> => {
  if (body.fill) return buffer.subarray(0, await body.fill(buffer));
  const pieces: Uint8Array[] = [];
  for await (const piece of body) pieces.push(piece);
  return Buffer.concat(pieces);
};

/** Serves appends to this host's copies, and returns the way to send them. */
export const openAppends = (
  { calls, bulk, copies }: { readonly calls: Calls; readonly bulk: Bulk; readonly copies: LogCopies },
  bulkBytesMin: number,
): Append => {
  const append = (name: string, at: number, bytes: Uint8Array): void => {
    if (bytes.length > 0 && !copies.hasRoom())
      throw new ShoalError('DISK_FULL', `Cannot write log ${name}: the disk is full`);
    copies.append(name, at, [bytes]);
  };
  calls.answer('append', async ({ name, at, bytes, sync }) => {
    append(name, at, bytes);
    if (sync) await copies.sync(name);
    return null;
  });
  bulk.serve(prefix, async ({ path: name, headers: told, body }) => {
    const buffer = takeBuffer(logMessageBytesMax);
    const bytes = await receive(body, buffer);
    if (!/^\d{1,15}$/.test(told[headers.at] ?? '') || told[headers.checksum] !== String(crc32(bytes)))
      throw new ShoalError('BAD_REQUEST', `Cannot write log ${name}: the position or the checksum is wrong`);
    append(name, Number(told[headers.at]), bytes);
    giveBuffer(buffer);
    if (told[headers.sync] === 'true') await copies.sync(name);
    return {};
  });

  return async ({ hostId, name }, at, bytes, sync) => {
    if (bytes.length < bulkBytesMin)
      return void (await calls.ask(hostId, 'append', { name, at, bytes, sync }));
    const { body } = await bulk.request(hostId, 'PUT', `${prefix}/${name}`, {
      headers: {
        [headers.at]: String(at),
        [headers.sync]: String(sync),
        [headers.checksum]: String(crc32(bytes)),
      },
      body: bytes,
      timeoutMs: bulkTimeoutMs,
    });
    for await (const _ of body) {
      // The answer has no body. Its end frees the connection.
    }
  };
};
