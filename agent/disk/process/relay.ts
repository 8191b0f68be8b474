/** Carries `disk.*` requests between hosts through their agents. Long appends take the bulk channel, which copies less. */
import { crc32 } from 'node:zlib';
import type { Static } from 'typebox';
import { ShoalError } from '../../../proto/error.ts';
import { diskMethods } from '../../../proto/message/disk.ts';
import type { Bulk, BulkBody, Rpc } from '../../peer/port.ts';
import { giveBuffer, takeBuffer } from '../buffers.ts';
import { type DiskRpc, isFrequent } from '../calls.ts';
import { logMessageBytesMax } from '../limits.ts';
import type { Processes } from './processes.ts';

interface Peer {
  readonly rpc: Rpc;
  readonly bulk: Bulk;
}

const prefix = 'disk-log';
const headers = { at: 'x-shoal-at', sync: 'x-shoal-sync', checksum: 'x-shoal-crc32' } as const;
const bulkTimeoutMs = 5_000;

const receive = async (body: BulkBody, buffer: Uint8Array): Promise<Uint8Array> => {
  if (body.fill) return buffer.subarray(0, await body.fill(buffer));
  const pieces: Uint8Array[] = [];
  for await (const piece of body) pieces.push(piece);
  return Buffer.concat(pieces);
};

/** Hands the requests that reach this agent to its disk processes. */
export const serveRelay = ({ rpc, bulk }: Peer, relay: Processes['relay']): void => {
  for (const method of Object.keys(diskMethods).map((name) => `disk.${name}`))
    rpc.handle(method, (from, body, signal) => relay(from, method, body, signal));
  bulk.serve(prefix, async ({ from, path: name, headers: told, body }) => {
    const buffer = takeBuffer(logMessageBytesMax);
    const bytes = await receive(body, buffer);
    if (!/^\d{1,15}$/.test(told[headers.at] ?? '') || told[headers.checksum] !== String(crc32(bytes)))
      throw new ShoalError('BAD_REQUEST', `Cannot write log ${name}: the position or the checksum is wrong`);
    await relay(from, 'disk.append', {
      name,
      at: Number(told[headers.at]),
      bytes,
      sync: told[headers.sync] === 'true',
    });
    giveBuffer(buffer);
    return {};
  });
};

/** Sends the requests of this host's disk processes. */
export const relayRequests =
  ({ rpc, bulk }: Peer, bulkBytesMin: number): DiskRpc['request'] =>
  async (to, method, body, options) => {
    const append = method === 'disk.append' && (body as Static<typeof diskMethods.append.request>);
    if (!append || append.bytes.length < bulkBytesMin)
      return rpc.request(to, method, body, { ...options, isFrequent: isFrequent(method) });
    const answer = await bulk.request(to, 'PUT', `${prefix}/${append.name}`, {
      headers: {
        [headers.at]: String(append.at),
        [headers.sync]: String(append.sync),
        [headers.checksum]: String(crc32(append.bytes)),
      },
      body: append.bytes,
      timeoutMs: bulkTimeoutMs,
    });
    for await (const _ of answer.body) {
      // The answer has no body. Its end frees the connection.
    }
    return null;
  };
