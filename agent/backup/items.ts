/**
 * The items of a backup's `disks` and `chunks` parts. They are part of the backup format (docs/design/backup-format.md).
 *
 * Each server, volume and lone snapshot has one `disks` part and one `chunks` part, and both name its project and id. So does
 * each bucket with its `rows` and `chunks` parts. The cloud's records have a `rows` and a `chunks` part that name neither.
 */
import type { Piece } from '../chunk/port.ts';
import type { SavedServer } from '../compute/port.ts';
import type { PortableDisk, SnapshotRef } from '../disk/port.ts';
import type { SavedVolume } from '../volume/port.ts';
import type { SnapshotRecord } from '../volume/records.ts';

export interface SavedDisk {
  /** The id that the owner's record has for it: of an entry in `Server.disks`, also a local one, or a volume's `diskId`. */
  readonly id: string;
  readonly disk: PortableDisk;
}

export interface SavedSnapshot {
  /** After a revert or a restore, `ref` names a disk that the volume no longer has. */
  readonly record: SnapshotRecord & { readonly ref: SnapshotRef };
  readonly disk: PortableDisk;
}

interface Captured {
  /** It can be before the backup's start: what is unchanged, or cannot be captured, is carried over from the backup before. */
  readonly atMs: number;
  /** The guest's file systems were frozen. */
  readonly isQuiesced: boolean;
}

export interface ServerItem extends Captured {
  readonly kind: 'server';
  readonly server: SavedServer;
  /** Its own disks. Each of `server.volumes` has parts of its own. */
  readonly disks: readonly SavedDisk[];
}

export interface VolumeItem extends Captured {
  readonly kind: 'volume';
  readonly volume: SavedVolume;
  readonly disk: SavedDisk;
  readonly snapshots: readonly SavedSnapshot[];
  /** The server whose disks show the same instant. */
  readonly serverId: string | null;
}

/** A snapshot whose volume was transferred without it. That volume, while it exists, has it among its `snapshots` too. */
export interface SnapshotItem extends SavedSnapshot {
  readonly kind: 'snapshot';
}

/** A `disks` part has exactly one of these, or one `SnapshotItem`. */
export type DisksItem = ServerItem | VolumeItem;

/** A `chunks` part lists every chunk that its owner needs, in no particular order. A chunk may be listed twice. */
export type ChunksItem = Piece;
