/** The bytes of chunks and fragments between two hosts over the bulk channel, in both roles; verified by whoever receives them. */

import { ShoalError } from '../../../proto/error.ts';
import type { ChunkId, HostId } from '../../../proto/ids.ts';
import {
  classHeader,
  layoutHeader,
  partHeader,
  repairHeader,
  reserveHeader,
} from '../../../proto/message/chunk.ts';
import { type DiskClass, diskClassNamed } from '../../../proto/policy.ts';
import { copyBytes } from '../../base/bytes.ts';
import type { Bulk, BulkAnswer, BulkBody, BulkRequest } from '../../peer/port.ts';
import type { Ring } from '../../ring/port.ts';
import type { PutAs } from '../class/placer.ts';
import { chunkShelf, type Shelf } from '../disk/shelf.ts';
import {
  chunkBytesMax,
  getTimeoutMs,
  putTimeoutMs,
  receiveInFlightMax,
  receivePerHostMax,
  repairInFlightMax,
  sendInFlightMax,
  sendPerHostMax,
} from '../limits.ts';
import type { ChunkFiles } from '../local/chunk-files.ts';
import { pieceToSend } from '../local/paced-files.ts';
import { type BufferPool, bufferPool, unpooled } from '../pacing/buffer-pool.ts';
import { type Gate, gate } from '../pacing/gate.ts';
import type { Pace } from '../pacing/pace.ts';

/** Fills `buffer`; what came is a part of it. */
const fill = async (shelf: Shelf, id: ChunkId, body: BulkBody, buffer: Uint8Array): Promise<Uint8Array> => {
  if (body.fill) return buffer.subarray(0, await body.fill(buffer));
  let length = 0;
  for await (const piece of body) {
    if (length + piece.length > buffer.length)
      throw new ShoalError(
        'TOO_LARGE',
        `Cannot receive ${shelf.name} ${id}: more than ${buffer.length} bytes came`,
      );
    copyBytes(piece, buffer, length);
    length += piece.length;
  }
  return buffer.subarray(0, length);
};

/** As `fill`; the bytes are verified. */
const receive = async (
  shelf: Shelf,
  id: ChunkId,
  body: BulkBody,
  buffer: Uint8Array,
): Promise<Uint8Array> => {
  const bytes = await fill(shelf, id, body, buffer);
  if (await shelf.isWhole(id, bytes)) return bytes;
  throw new ShoalError(
    'DAMAGED',
    `Cannot receive ${shelf.name} ${id}: the ${bytes.length} bytes received do not match its hash`,
  );
};

export type Purpose = 'read' | 'repair';

export interface Transfer {
  /** On the other host's disk when it resolves. Throws what `Bulk.request` and the other's `ChunkFiles.put` throw. */
  send(
    to: HostId,
    id: ChunkId,
    bytes: Uint8Array,
    signal: AbortSignal,
    diskClass?: DiskClass,
    reserveShare?: number,
  ): Promise<void>;
  /**
   * Verified. Throws NOT_FOUND or DAMAGED when that host has no good copy, STALE_LAYOUT when that means nothing for this
   * host may have asked the wrong one, and what `Bulk.request` throws.
   */
  get(
    from: HostId,
    id: ChunkId,
    signal: AbortSignal,
    buffers?: BufferPool,
    why?: Purpose,
  ): Promise<Uint8Array>;
  /**
   * Fills `into` from byte `at` on, as it lies there, not verified. False where that host gives no parts; throws NOT_FOUND where
   * it has none such, and what `Bulk.request` throws.
   */
  getPart(from: HostId, id: ChunkId, at: number, into: Uint8Array, signal: AbortSignal): Promise<boolean>;
}

const lengthOf = (headers: Readonly<Record<string, string>>): number => {
  const told = Number(headers['content-length'] ?? chunkBytesMax);
  return told >= 0 && told <= chunkBytesMax ? told : chunkBytesMax;
};

export const transfer = ({
  bulk,
  ring,
  buffers: ownBuffers = bufferPool(),
  shelf = chunkShelf,
}: {
  readonly bulk: Bulk;
  readonly ring: Pick<Ring, 'newest'>;
  readonly buffers?: BufferPool;
  readonly shelf?: Shelf;
}): Transfer => ({
  async send(to, id, bytes, signal, diskClass, reserveShare) {
    const { body } = await bulk.request(to, 'PUT', `${shelf.name}/${id}`, {
      headers: {
        [layoutHeader]: String(ring.newest),
        ...(diskClass && { [classHeader]: diskClass }),
        ...(reserveShare ? { [reserveHeader]: String(reserveShare) } : {}),
      },
      body: bytes,
      signal,
      timeoutMs: putTimeoutMs,
    });
    for await (const _ of body) {
      // The answer has no body; its end returns the connection.
    }
  },
  async get(from, id, signal, callersBuffers, why) {
    const answer = await bulk.request(from, 'GET', `${shelf.name}/${id}`, {
      headers: { [layoutHeader]: String(ring.newest), ...(why === 'repair' && { [repairHeader]: '1' }) },
      signal,
      timeoutMs: getTimeoutMs,
    });
    const buffers = callersBuffers ?? ownBuffers;
    const buffer = buffers.take(lengthOf(answer.headers));
    try {
      const bytes = await receive(shelf, id, answer.body, buffer);
      return callersBuffers ? bytes : unpooled(buffers, bytes);
    } catch (thrown) {
      buffers.give(buffer);
      throw thrown;
    }
  },
  async getPart(from, id, at, into, signal) {
    const answer = await bulk.request(from, 'GET', `${shelf.name}/${id}`, {
      headers: { [layoutHeader]: String(ring.newest), [partHeader]: `${at}-${at + into.length}` },
      signal,
      timeoutMs: getTimeoutMs,
    });
    // A host of an earlier version sends the whole, and is told to stop.
    if (lengthOf(answer.headers) === into.length)
      return (await fill(shelf, id, answer.body, into)).length === into.length;
    for await (const _ of answer.body) break;
    return false;
  },
});

const parseVersion = (text: string | undefined): number => {
  if (text !== undefined && /^[0-9]{1,15}$/.test(text)) return Number(text);
  throw new ShoalError(
    'BAD_REQUEST',
    `Cannot read ${JSON.stringify(text)} as a layout version: it is a whole number`,
  );
};

const parsePart = (text: string): { readonly start: number; readonly end: number } => {
  const [, start = Number.NaN, end = Number.NaN] = (/^([0-9]{1,8})-([0-9]{1,8})$/.exec(text) ?? []).map(
    Number,
  );
  if (start < end && end <= chunkBytesMax) return { start, end };
  throw new ShoalError(
    'BAD_REQUEST',
    `Cannot read ${JSON.stringify(text)} as a part: it is START-END, the end excluded`,
  );
};

/** The buffer is given back once the system has the bytes. */
async function* lent(bytes: Uint8Array, letGo: () => void): AsyncGenerator<Uint8Array, void> {
  try {
    yield bytes;
  } finally {
    letGo();
  }
}

/** Entering resolves with the way out. */
const placesByHost = (inFlightMax: number, perHostMax: number) => {
  const all = gate(inFlightMax);
  /** By asking host: as many as the roster ever had. */
  const byHost = new Map<HostId, Gate>();
  return async (to: HostId, signal: AbortSignal): Promise<() => void> => {
    const own = byHost.get(to) ?? gate(perHostMax);
    byHost.set(to, own);
    const leaveOwn = await own.enter(signal);
    try {
      const leave = await all.enter(signal);
      return () => {
        leave();
        leaveOwn();
      };
    } catch (thrown) {
      leaveOwn();
      throw thrown;
    }
  };
};

/** The other role. `missing` hears of chunks that were asked for here in vain. */
export const serveTransfer = ({
  bulk,
  ring,
  files,
  putAs = (id, bytes) => files.put(id, bytes),
  buffers,
  pace,
  missing,
  shelf = chunkShelf,
}: {
  readonly bulk: Bulk;
  readonly ring: Pick<Ring, 'checkVersion'>;
  readonly files: ChunkFiles;
  readonly putAs?: PutAs;
  readonly buffers: BufferPool;
  readonly pace: Pace;
  missing(id: ChunkId): void;
  readonly shelf?: Shelf;
}): void => {
  const enterToReceive = placesByHost(receiveInFlightMax, receivePerHostMax);
  const enterToSend = placesByHost(sendInFlightMax, sendPerHostMax);
  // Places of their own, so that no client's read queues behind a repair.
  const repairsMax = repairInFlightMax(files.directories.length);
  const enterToRepair = placesByHost(repairsMax, repairsMax / 2);
  const absent = (id: ChunkId): ShoalError => {
    missing(id);
    return new ShoalError('NOT_FOUND', `Cannot send ${shelf.name} ${id}: it is not on this host`);
  };
  const readPart = async (id: ChunkId, text: string): Promise<BulkAnswer> => {
    const { start, end } = parsePart(text);
    const bytes = Buffer.allocUnsafeSlow(end - start);
    if (!(await files.readPart(id, start, bytes)))
      throw new ShoalError('NOT_FOUND', `Cannot send a part of ${shelf.name} ${id}: it is not here`);
    return { body: bytes, mayOverwrite: true };
  };
  const readWhole = async (
    id: ChunkId,
    { from, signal }: BulkRequest,
    enter = enterToSend,
  ): Promise<BulkAnswer> => {
    const leave = await enter(from, signal);
    try {
      const bytes = await files.read(id, buffers);
      if (!bytes) throw absent(id);
      const letGo = (): void => {
        buffers.give(bytes);
        leave();
      };
      const headers = { 'content-length': String(bytes.length) };
      return { headers, body: lent(bytes, letGo), mayOverwrite: true };
    } catch (thrown) {
      leave();
      throw thrown;
    }
  };
  bulk.serve(shelf.name, async (request) => {
    const id = shelf.parse(request.path);
    if (request.method === 'PUT') {
      ring.checkVersion(request.from, parseVersion(request.headers[layoutHeader]));
      const diskClass = diskClassNamed(request.headers[classHeader]);
      const reserveShare = Math.min(1, Math.max(0, Number(request.headers[reserveHeader]) || 0));
      // A body is read only when it has a place: until then it waits on the other host.
      using held = new DisposableStack();
      held.defer(await enterToReceive(request.from, request.signal));
      const buffer = held.adopt(buffers.take(chunkBytesMax), buffers.give);
      await pace.foreground(
        receive(shelf, id, request.body, buffer).then((bytes) =>
          putAs(id, bytes, undefined, diskClass, undefined, reserveShare),
        ),
      );
      return {};
    }
    if (request.method === 'GET') {
      const version = parseVersion(request.headers[layoutHeader]);
      const part = request.headers[partHeader];
      try {
        if (request.headers[repairHeader])
          return await pace.run(
            pieceToSend(files, id),
            () => readWhole(id, request, enterToRepair),
            request.signal,
          );
        return await pace.foreground(part === undefined ? readWhole(id, request) : readPart(id, part));
      } catch (thrown) {
        // A good copy is good under any layout; that there is none says something only to whoever knows whom to ask.
        ring.checkVersion(request.from, version);
        throw thrown;
      }
    }
    throw new ShoalError(
      'METHOD_NOT_ALLOWED',
      `Cannot ${request.method} a ${shelf.name}: only GET and PUT are served`,
    );
  });
};
