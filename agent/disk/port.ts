/**
 * Replicated block devices (docs/design/disks.md). This layer knows nothing of the Block Storage or Compute APIs.
 *
 * The caller chooses every id (letters, digits, `-`, `_`, `.`, at most 128), and every call may be repeated, from any
 * host. Any call may throw a retryable error such as QUORUM_MISSED; the change may or may not have happened then.
 * Sizes and offsets are bytes. Disk sizes are multiples of `blockBytes`.
 */

import type { CheckResult } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import type { DiskClass } from '../../proto/policy.ts';
import type { Content, Piece } from '../chunk/port.ts';
import type { Root } from './root.ts';

export const blockBytes = 4096;
/** Restore points of one disk: 256 each for a server's and a volume's timeline, and room for backups. */
export const pointsMax = 600;

export interface SnapshotRef {
  readonly diskId: string;
  readonly snapshotId: string;
}

/** The bytes of an image. The disk keeps them alive, so the image may be deleted afterwards. */
export interface ImageSource {
  readonly format: 'raw' | 'qcow2';
  readonly content: Content;
  /** The disk borrows the content from this user (`chunk/gc/loan.ts`). Absent: it refers to each chunk. */
  readonly lender?: string | undefined;
  /** Called once the disk has its references. Throws if the image is gone, because its chunks may be too. */
  confirm?(): Promise<unknown>;
}

export interface NewDisk {
  readonly id: string;
  readonly projectId: string;
  /** At least the size of the source. */
  readonly sizeBytes: number;
  /** Absent: blank. To clone a disk, take a snapshot, create from it, and delete the snapshot. */
  readonly source?: { readonly snapshot: SnapshotRef } | { readonly image: ImageSource } | undefined;
  /** Where its packs go on hosts that have both classes. Default SSD. */
  readonly diskClass?: DiskClass | undefined;
}

/** Who may write to a disk. */
export interface Writer {
  /** Such as a server's id. */
  readonly id: string;
  /** Rises each time the writer moves to another host. Epochs of different ids are not compared. */
  readonly epoch: number;
}

export interface DiskInfo {
  readonly id: string;
  readonly projectId: string;
  readonly sizeBytes: number;
  /** Null while nobody has it exported for writing. */
  readonly writer: (Writer & { readonly hostId: HostId }) | null;
  /** Without restore points. */
  readonly snapshotIds: readonly string[];
}

/** Offset and length are multiples of `blockBytes`. */
export interface Extent {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export type Change = Extent | { readonly offset: number; readonly zeroBytes: number };

export interface ExportRequest {
  readonly diskId: string;
  readonly writer: Writer;
  /** A Unix socket in an existing directory, with a file name of at most 80 bytes. The NBD export name is ignored. */
  readonly socketPath: string;
  /** The socket gets mode 0600 and this owner. Default: the agent's user. */
  readonly owner?: { readonly uid: number; readonly gid: number } | undefined;
  /**
   * For a migration target: takes nothing from the current writer, and reads what that writer has written. Clients see
   * a writable device, but their writes wait. The same request without `follow` promotes it on the same connections.
   */
  readonly follow?: boolean | undefined;
}

/**
 * - `opening`: listening, with requests held until the disk is taken over, as in a new disk process.
 * - `stalled`: too few hosts answer. Requests wait, and none fails.
 * - `full`: the cluster has no room. Writes fail with ENOSPC. It returns to `serving` when there is room.
 * - `lost`: final. Another writer took the disk, or writes that were acknowledged but not flushed are gone. Kill the
 *   guest, then `release`, and `export` again to boot it afresh.
 */
export type ExportState = 'opening' | 'serving' | 'following' | 'stalled' | 'full' | 'lost';

export interface DiskFinding extends CheckResult {
  /** The disks that the text calls "disk ID". Health replaces that with their volumes and servers. */
  readonly diskIds?: readonly string[];
}

export interface ExportStatus {
  readonly diskId: string;
  readonly writer: Writer;
  readonly socketPath: string;
  readonly state: ExportState;
  /** One sentence for `stalled`, `full` and `lost`. */
  readonly reason?: string | undefined;
}

export interface PointOptions {
  onCut?(): void;
  /** Left out of `pointBytes`, as for a backup. */
  readonly isUncounted?: boolean | undefined;
  /** A shorter bound than usual on how long writes wait. Each pause is then logged. */
  readonly pauseMsMax?: number;
}

/**
 * A restore point is a snapshot with a limit of its own. It shares the ids of the disk's snapshots, and every call that
 * takes a `SnapshotRef` works on it. Like a snapshot it outlives its disk, until `deleteSnapshot`.
 */
export interface DiskPoints {
  /**
   * Takes a point of each disk, all at one instant. They hold every write that was acknowledged before the call.
   * `onCut` is called once, when later writes can no longer get in and before the slow part. It may be left out if the
   * call throws. A repeat keeps the points if all exist, and otherwise takes all of them anew.
   *
   * If it throws or its host dies, some of the disks may keep their point: repeat the call, or delete every one.
   * Throws NOT_FOUND, DISK_FULL, CONFLICT at `pointsMax`, and BUSY while a disk is stalled or is being taken over.
   */
  points(refs: readonly SnapshotRef[], options?: PointOptions): Promise<void>;
  /** Oldest first, with those that were never finished. Also of a deleted disk. */
  pointIds(diskId: string): Promise<string[]>;
  /**
   * Bytes that the disk's points keep and neither it nor a snapshot needs, before replication, as of the last sweep.
   * `isCurrent` is false from a `deleteSnapshot` until the next sweep. One register read. Also of a deleted disk.
   */
  pointBytes(diskId: string): Promise<{ readonly bytes: number; readonly isCurrent: boolean }>;
  /** What was written to a point, without its image. Walks its block map. */
  dataBytes(ref: SnapshotRef): Promise<number>;
  /** How much of that the disk has overwritten or discarded since, as of its last checkpoint. Walks what differs. */
  overwrittenBytes(ref: SnapshotRef): Promise<number>;
}

/** One state of a disk, as plain data for MessagePack. Its chunks last as long as the snapshot or point. */
export interface PortableDisk {
  readonly projectId: string;
  readonly sizeBytes: number;
  /** Opaque to callers. */
  readonly root: Root;
  readonly diskClass?: DiskClass;
}

export interface AdoptedDisk {
  /** Gives the disk its project, size and content. Null: the disk was deleted, and only its snapshots are left. */
  readonly current: PortableDisk | null;
  readonly snapshots: readonly { readonly id: string; readonly disk: PortableDisk }[];
  /** All that `chunksOf` gave for these states, with repeats or not. Without it their block maps are read to find out. */
  readonly chunks?: AsyncIterable<Piece> | Iterable<Piece> | undefined;
  /**
   * The caller keeps the chunks for as long as `hasBorrowers` is true. The call then takes no longer for a large disk,
   * which takes its references in the background, as a clone does.
   */
  readonly isLent?: boolean | undefined;
}

/** Gives a chunk's bytes as they are stored, so still compressed or encrypted. A stripe's are its decoded bytes. */
export type ReadStoredChunk = (piece: Piece) => Promise<Uint8Array>;

/** For backups, which copy chunks as they are stored. A `PortableDisk` or block map that is malformed throws DAMAGED. */
export interface PortableDisks {
  describe(ref: SnapshotRef): Promise<PortableDisk>;
  /**
   * The packs and image chunks that it needs. They repeat only beyond `listedChunksMax`. Reads only the block map. With
   * `since`, it leaves out nearly all that `since` needs too and skips the parts of the map that they share.
   */
  chunksOf(disk: PortableDisk, since?: PortableDisk, signal?: AbortSignal): AsyncIterable<Piece>;
  /**
   * Creates a disk from chunks that this cluster has or will get, and refers to them. Does nothing if the disk exists.
   * Throws CONFLICT if the id belongs to another project.
   */
  adopt(diskId: string, disk: AdoptedDisk): Promise<void>;
  /** As `read`, from chunks outside this cluster. `dataKey` is that of the cluster which wrote them. */
  readPortable(
    disk: PortableDisk,
    readChunk: ReadStoredChunk,
    dataKey: Uint8Array,
    signal?: AbortSignal,
  ): AsyncIterable<Extent>;
  /** Random access, which fetches only the chunks that it needs. `outside` is as for `readPortable`. */
  openReader(
    disk: PortableDisk,
    signal: AbortSignal,
    outside?: { readonly readChunk: ReadStoredChunk; readonly dataKey: Uint8Array },
  ): DiskReader;
}

export interface DiskReader {
  readonly sizeBytes: number;
  /** Any byte range. Throws RANGE_NOT_SATISFIABLE past the end. */
  read(offset: number, length: number): Promise<Uint8Array>;
}

export interface RevertOptions {
  /** The disk that changes. Default: the snapshot's own. */
  readonly into?: string;
  /** Throws if the caller has lost its right to revert. The disk changes only if nobody has used it since this began. */
  confirm?(): Promise<void>;
}

/** Calls that work from any host. */
export interface DiskCatalog extends DiskPoints, PortableDisks {
  /**
   * Copies no data. Throws CONFLICT if the id belongs to another project, NOT_FOUND for a missing snapshot, and
   * BAD_REQUEST for a size below the source's or an image that cannot be used.
   */
  create(disk: NewDisk): Promise<void>;
  get(diskId: string): Promise<DiskInfo | undefined>;
  /**
   * Also while in use. Clients learn the new size when they connect; existing connections may use it at once.
   * Throws BAD_REQUEST for a smaller size.
   */
  grow(diskId: string, sizeBytes: number): Promise<void>;
  /** Its snapshots, points and clones stay. A writer is fenced and its export becomes `lost`. A missing disk is no error. */
  delete(diskId: string): Promise<void>;
  /** Also while in use: it holds every write that was acknowledged before the call. Resolves with its size. */
  snapshot(snapshot: SnapshotRef): Promise<{ readonly sizeBytes: number }>;
  /** Its clones stay. A missing snapshot is no error. */
  deleteSnapshot(snapshot: SnapshotRef): Promise<void>;
  /**
   * To any snapshot that is not larger than the disk. A larger disk keeps its size, and reads zeros in the added part.
   * Throws CONFLICT while the disk has a writer.
   */
  revert(snapshot: SnapshotRef, options?: RevertOptions): Promise<void>;
  /** In ascending order, at most 4 MiB each. What lies between them is zeros. */
  read(snapshot: SnapshotRef, signal?: AbortSignal): AsyncIterable<Extent>;
  /**
   * Replaces the disk's whole content, or nothing if it throws. Extents ascend, and gaps become zeros. An extent's
   * memory may be reused once the next is asked for. Throws CONFLICT while the disk has a writer, and DISK_FULL.
   */
  write(diskId: string, extents: AsyncIterable<Extent>, signal?: AbortSignal): Promise<void>;
  /** As `write`, but gaps keep their content, and a block is stored only if it differs from what the disk has. */
  update(diskId: string, changes: AsyncIterable<Change>, signal?: AbortSignal): Promise<void>;
  /**
   * Ends the claim of this writer id wherever it is, also on a dead host. Flushed writes are kept. An export that is
   * still there becomes `lost`. Does nothing if another id, or none, is the writer.
   */
  detach(diskId: string, writerId: string): Promise<void>;
}

/** This host's exports: at most one per disk. */
export interface DiskExports {
  /**
   * Resolves once the disk is served. The same writer id with a higher epoch takes the disk over and fences the old
   * host: with every acknowledged write if that host answers, else with every flushed one. Throws CONFLICT for a lower
   * epoch, for the same epoch on another host, and while another writer id has the disk; NOT_FOUND for a missing disk.
   * The export lasts until `release`, and outlives the agent and its disk process.
   */
  export(request: ExportRequest): Promise<void>;
  /** Flushes, gives up the writer's claim if it still has it, and removes the socket. No export is no error. */
  release(diskId: string): Promise<void>;
  exports(): readonly ExportStatus[];
  /** Called after each change of an export's state. Returns its own cancellation. */
  onChange(listener: (status: ExportStatus) => void): () => void;
}

export type Disks = DiskCatalog & DiskExports;
