/**
 * Bytes on disk and wire: one version byte, then msgpack. The version belongs to the shape of the record, not
 * to this file: a type that changes keeps its old shape beside it and a `migrate` from each older version.
 *
 * Most of a small record is the names of its fields, and so is most of the time to read it. A codec may know structures, as msgpackr
 * calls them: an object with just those fields, in that order, is one byte and its values. They stand in the source and never in the
 * bytes, for msgpackr compiles a reader of each. The highest bit of the version byte says that they were used.
 */
import { Packr, RESET_BUFFER_MODE } from 'msgpackr';
import { ShoalError } from './error.ts';
import { plainFault, type Structures } from './plain.ts';
import { MiB } from './units.ts';

const options = {
  // A field of that name is data, not a method.
  useToJSON: false,
  int64AsType: 'number',
  mapsAsObjects: true,
  encodeUndefinedAsNil: false,
} as const;
type Packer = Pick<Packr, 'pack' | 'unpack'>;
const byNames: Packer = new Packr({ ...options, useRecords: false });
const structuredBit = 0x80;

/** It has no room for others: what is not among them goes by its names. */
const byStructures = (structures: Structures): Packer => {
  const known: string[][] & { transitions?: null } = structures.map((fields) => [...fields]);
  const packr = new Packr({
    ...options,
    structures: known,
    maxSharedStructures: known.length,
    maxOwnStructures: 0,
  });
  let packedBytes = 0;
  return {
    pack(value, mode) {
      const bytes = packr.pack(value, mode);
      packedBytes += bytes.length;
      // msgpackr notes each order of fields that it meets, for ever, and a peer may make them up. It begins anew without its notes.
      if (packedBytes > MiB) [known.transitions, packedBytes] = [null, 0];
      return bytes;
    },
    unpack: (bytes, range) => packr.unpack(bytes, range),
  };
};

export interface Codec<T> {
  /** `allocate` gives memory of that many bytes, all of which are written; default memory of their own. */
  encode(value: T, allocate?: (bytes: number) => Uint8Array): Uint8Array;
  /** What begins at `from`, default 0. Throws DAMAGED on bytes that no version of this codec wrote. */
  decode(bytes: Uint8Array, from?: number): T;
}

const ownMemory = (bytes: number): Uint8Array => new Uint8Array(bytes);

/**
 * @param migrate `migrate[i]` turns the shape of version `i + 1` into that of version `i + 2`; the newest version is `migrate.length + 1`.
 * @param structures Every reader must know them. They go by their place in the list, so it only ever grows at its end.
 */
export const codec = <T>(
  name: string,
  migrate: readonly ((old: never) => unknown)[] = [],
  structures?: Structures,
): Codec<T> => {
  const newest = migrate.length + 1;
  const packr = structures ? byStructures(structures) : byNames;
  const ownBit = structures ? structuredBit : 0;
  return {
    encode(value, allocate = ownMemory) {
      // Each in the place of the last, which the processor still has in its cache.
      const body = packr.pack(value, RESET_BUFFER_MODE);
      const bytes = allocate(body.length + 1);
      bytes[0] = newest | ownBit;
      bytes.set(body, 1);
      return bytes;
    },
    decode(bytes, from = 0) {
      const head = bytes[from] ?? 0;
      const version = head & ~ownBit;
      if (version < 1 || version > newest)
        throw new ShoalError(
          'DAMAGED',
          `Cannot read ${name}: version ${version}, this agent knows 1 to ${newest}`,
        );
      const isStructured = version !== head;
      const fault = plainFault(bytes, from + 1, isStructured ? structures : undefined);
      if (fault) throw new ShoalError('DAMAGED', `Cannot read ${name}: ${bytes.length} bytes, ${fault}`);
      let value: unknown;
      try {
        value = (isStructured ? packr : byNames).unpack(bytes, { start: from + 1 });
      } catch (cause) {
        throw new ShoalError('DAMAGED', `Cannot read ${name}: ${bytes.length} bytes that are not msgpack`, {
          cause,
        });
      }
      if (version < newest) for (const step of migrate.slice(version - 1)) value = step(value as never);
      return value as T;
    },
  };
};
