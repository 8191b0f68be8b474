/** One saved state of a cloud, as every restore reads it. `archive-source.ts` reads it from a backup target. */
import type { PortableDisk, SnapshotRef } from '../../../disk/port.ts';
import type { ReadSavedChunk } from '../../../flow/restoring.ts';
import type { Manifest, OnDamage, Place, StoredChunk } from '../../archive/port.ts';

/** One server, volume, lone snapshot or bucket, or the cloud's records. */
export interface Entry {
  readonly kind: 'server' | 'volume' | 'snapshot' | 'bucket' | 'records';
  /** A bucket's is its name. */
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
  /** The half that a damaged list of contents has lost. It reads as empty. */
  readonly lacks: 'items' | 'chunks' | null;
  /** Its rows, or the one item of a server, volume or snapshot. */
  read<Item>(onDamage?: OnDamage): AsyncIterable<Item>;
  /** All that it needs, maybe repeated. */
  chunks(onDamage?: OnDamage): AsyncIterable<StoredChunk>;
  /** Finds its chunks by id. Fastest in the order of `chunks`. */
  chunkReader(): ReadSavedChunk;
}

export interface Source {
  readonly manifest: Omit<Manifest, 'parts'>;
  /** The cluster has all of its chunks already. */
  readonly hasChunks?: boolean;
  /** For a source whose disks are snapshots in this cluster, which are cloned as they are. */
  snapshotOf?(disk: PortableDisk): SnapshotRef;
  /** Of one project or of all, and the cloud's records. Only with `onDamage` can an entry lack a half. */
  entries(projectId?: string, onDamage?: OnDamage): Promise<Entry[]>;
  /** Authenticated. Throws DAMAGED. */
  fetch(chunk: Pick<StoredChunk, 'place'>): Promise<Uint8Array>;
  /** Tells which chunks seem to be lost, without reading any. */
  inventory(): Promise<(place: Place) => string | undefined>;
}

/** Reads what is left, for a caller that learns of the damage in another way. */
export const skipDamage: OnDamage = () => {};

export const findEntry = (entries: readonly Entry[], kind: Entry['kind'], id: string): Entry | undefined =>
  entries.find((each) => each.kind === kind && each.id === id);
