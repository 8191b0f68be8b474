/** Brings chunks to the target, a batch at a time. One that the target has is neither read nor sent. */
import { hasCode } from '../../../proto/error.ts';
import { KiB } from '../../../proto/units.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { noteGarbage } from '../../base/young-garbage.ts';
import type { Claim, ContentStore, Piece, SingleChunks } from '../../chunk/port.ts';
import type { ArchiveWriter, Place, StoredChunk } from '../archive/port.ts';
import type { KnownChunks } from './known-chunks.ts';
import { batchChunks } from './limits.ts';
import { atTarget } from './target-errors.ts';

/** Reads at a time: at most 8 MiB either way. */
const readsMax = { large: 2, small: 32 };
const smallBytesMax = 256 * KiB;

export interface ChunkSource {
  readonly content: Pick<ContentStore, 'read' | 'retain' | 'release' | 'holdReleased'>;
  readonly single: Pick<SingleChunks, 'read'>;
}

export interface Sending {
  readonly writer: ArchiveWriter;
  readonly known: KnownChunks;
  readonly signal: AbortSignal;
  /** Counts as progress. */
  onBatch(): void;
}

/** For chunks that no capture keeps alive. */
export interface Hold {
  /** A new one each time. */
  nextUser(): string;
  readonly claim: Claim;
}

export const storedBytes = ({ length, zstdBytes }: Piece): number => zstdBytes ?? length;

const readStored = async (
  { content, single }: ChunkSource,
  piece: Piece,
  signal: AbortSignal,
): Promise<Uint8Array> => {
  if (!piece.isStripe) return single.read(piece.id, signal);
  const stored = { id: piece.id, length: storedBytes(piece), isStripe: true } as const;
  const bytes = new Uint8Array(stored.length);
  let at = 0;
  for await (const slice of content.read({ kind: 'chunks', chunks: [stored] }, { signal })) {
    bytes.set(slice, at);
    at += slice.length;
  }
  return bytes;
};

/** Gives each piece its place, or undefined if the cluster has no good copy of it. */
export const sendChunks = async (
  source: ChunkSource,
  { writer, known, signal, onBatch }: Sending,
  pieces: readonly Piece[],
  hold?: Hold,
): Promise<(StoredChunk | undefined)[]> => {
  await atTarget(known.slide());
  const places = new Map<string, Place | undefined>(pieces.map(({ id }) => [id, known.get(id)]));
  const distinct = [...new Map(pieces.map((piece) => [piece.id, piece])).values()];
  const unplaced = (): Piece[] => distinct.filter(({ id }) => !places.get(id));

  const find = async (piece: Piece): Promise<void> => {
    const found = await atTarget(writer.findChunk(piece));
    if (found) known.missed();
    places.set(piece.id, found?.place);
  };
  await mapLimit(unplaced(), batchChunks, find, signal);

  const send = async (piece: Piece): Promise<void> => {
    const bytes = await readStored(source, piece, signal).catch((error: unknown) => {
      if (!hasCode(error, 'DAMAGED')) throw error;
    });
    if (!bytes) return;
    places.set(piece.id, (await atTarget(writer.putChunk(piece, bytes))).place);
    noteGarbage(bytes);
  };
  const chunks = unplaced();
  const isSmall = chunks.every((piece) => storedBytes(piece) <= smallBytesMax);
  const user = chunks.length > 0 ? hold?.nextUser() : undefined;
  if (user) await source.content.retain({ kind: 'chunks', chunks }, user, hold?.claim);
  try {
    await mapLimit(chunks, isSmall ? readsMax.small : readsMax.large, send, signal);
  } finally {
    if (user) await source.content.release({ kind: 'chunks', chunks }, user);
  }
  onBatch();
  return pieces.map((piece) => {
    const place = places.get(piece.id);
    return place && { ...piece, place };
  });
};
