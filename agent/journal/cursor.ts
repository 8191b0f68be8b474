/**
 * A journal cursor as text. It has a position for each of several logs of each host, and must fit into a request line.
 * A short one is JSON. A long one is packed: the number of logs, then for each a hash of its id and its position.
 */
import { hash } from 'node:crypto';
import { KiB } from '../../proto/units.ts';
import { absentLogsMax } from './limits.ts';
import type { JournalCursor } from './port.ts';

const jsonBytesMax = 4 * KiB;
/** The first of these bytes is 0, which no JSON begins with. */
const countBytes = 4;
/** Among 2,000 logs, two have the same hash in one of 500,000 clusters. */
const hashBytes = 5;
const positionBytes = 5;
const entryBytes = hashBytes + positionBytes;
/** Marks the key of a cursor that was unpacked. */
const hashMark = '#';

const hashOf = (key: string): string =>
  key.startsWith(hashMark) ? key.slice(1) : hash('sha256', key).slice(0, 2 * hashBytes);

export const positionIn = (cursor: JournalCursor, logId: string): number | undefined =>
  cursor[logId] ?? cursor[hashMark + hashOf(logId)];

/** The cursor with new positions. Of the other logs it keeps those that were seen last, or it would grow for ever. */
export const advance = (cursor: JournalCursor, positions: JournalCursor): JournalCursor => {
  const present = new Set(Object.keys(positions).map(hashOf));
  const absent = Object.entries(cursor).filter(([key]) => !present.has(hashOf(key)));
  return { ...Object.fromEntries(absent.slice(-absentLogsMax)), ...positions };
};

const pack = (cursor: JournalCursor): Buffer => {
  // A log may be there by its hash and, further on, by its id. The second is the newer position.
  const positions = new Map(Object.entries(cursor).map(([key, position]) => [hashOf(key), position]));
  const bytes = Buffer.alloc(countBytes + positions.size * entryBytes);
  let at = bytes.writeUIntBE(positions.size, 0, countBytes);
  for (const [key, position] of positions) {
    bytes.write(key, at, hashBytes, 'hex');
    at = bytes.writeUIntBE(Math.min(position, 2 ** (8 * positionBytes) - 1), at + hashBytes, positionBytes);
  }
  return bytes;
};

const unpack = (bytes: Buffer): JournalCursor | undefined => {
  if (bytes.length !== countBytes + bytes.readUIntBE(0, countBytes) * entryBytes) return undefined;
  const cursor: Record<string, number> = {};
  for (let at = countBytes; at < bytes.length; at += entryBytes)
    cursor[hashMark + bytes.toString('hex', at, at + hashBytes)] = bytes.readUIntBE(
      at + hashBytes,
      positionBytes,
    );
  return cursor;
};

export const encodeCursor = (cursor: JournalCursor): string => {
  const json = Buffer.from(JSON.stringify(cursor));
  return (json.length > jsonBytesMax ? pack(cursor) : json).toString('base64url');
};

/** Undefined if the text is not a cursor. */
export const decodeCursor = (text: string): JournalCursor | undefined => {
  const bytes = Buffer.from(text, 'base64url');
  try {
    const cursor: unknown = bytes[0] === 0 ? unpack(bytes) : JSON.parse(bytes.toString());
    const isCursor =
      typeof cursor === 'object' &&
      cursor !== null &&
      Object.values(cursor).every((position) => Number.isSafeInteger(position) && position >= 0);
    return isCursor ? (cursor as JournalCursor) : undefined;
  } catch {
    return undefined;
  }
};
