/** The register of a disk: the one place that decides who writes, and what the disk and its snapshots hold. */

import { crc32 } from 'node:zlib';
import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import type { DiskClass } from '../../proto/policy.ts';
import type { TableRange, Tables } from '../table/port.ts';
import { walkRows } from '../table/rows/walk-rows.ts';
import type { Salted } from './cipher.ts';
import type { SnapshotRef, Writer } from './port.ts';
import type { Root } from './root.ts';

export type { BaseImage, BlobRef, PackRef, Root } from './root.ts';

export const emptyRoot: Root = { map: null, base: null };

export interface Copy {
  readonly hostId: HostId;
  /** Chosen by that host and never used again, so a host that lost its disk cannot pass off a new file as the old. */
  readonly name: string;
}

export interface Segment extends Salted {
  /** The writer's own comes first. Its name identifies the segment. */
  readonly copies: readonly [Copy, ...Copy[]];
  /** Copies that a flush waits for. */
  readonly quorum: number;
  /** Hosts that are down, and without which a recovery could not go on. Only a fenced segment has them. */
  readonly waitsFor?: readonly HostId[];
  /** Hosts that an operator told recovery not to wait for. */
  readonly givenUp?: readonly HostId[];
}
export const segmentName = (segment: Segment): string => segment.copies[0].name;

export interface Holder extends Writer {
  readonly hostId: HostId;
  /** Names the export, across the disk processes that serve it. */
  readonly exportId: string;
}

/** A clone borrows its parent's chunks under a pin, until it has references of its own. */
export interface Loan {
  readonly pinId: string;
  /** The other disk. */
  readonly diskId: string;
}

/** Of a disk whose chunks somebody other than a disk keeps. No disk can have this id. */
export const outsideLoan: Loan = { pinId: 'outside', diskId: '(outside)' };

export interface Snapshot {
  readonly id: string;
  readonly sizeBytes: number;
  readonly root: Root;
  /** Only a restore point has it. Random, and the same on all disks whose points are one instant. */
  readonly cut?: string;
  /** The point is being taken, and has no root yet. */
  readonly isPending?: true;
  readonly isUncounted?: true;
}

export interface DiskRecord {
  readonly id: string;
  /** Random, so that a later disk with the same id is never taken for this one. */
  readonly uid: string;
  readonly projectId: string;
  readonly sizeBytes: number;
  /** Absent: SSD. */
  readonly diskClass?: DiskClass;
  /** A deleted disk keeps its record while snapshots or pins need it. */
  readonly state: 'creating' | 'ready' | 'deleted';
  /** Rises whenever the right to write passes on. */
  readonly epoch: number;
  /** Rises with the epoch and with each new root. Packs written for an older version can never be committed. */
  readonly version: number;
  /** The version during `create`. */
  readonly createdVersion: number;
  /** The version on which `write` last began. Cleaning must not take it away. */
  readonly loadingVersion: number;
  readonly holder: Holder | null;
  /** The last writer, which stays here so that its lower epochs are refused. */
  readonly lastWriter: Writer | null;
  readonly root: Root;
  /** What was written after `root`, oldest first. */
  readonly segments: readonly Segment[];
  readonly snapshots: readonly Snapshot[];
  readonly pins: readonly (Loan & { readonly root: Root })[];
  readonly parents: readonly Loan[];
  /** Counts the changes that may have left garbage, and how many of them were swept. */
  readonly changes: number;
  readonly swept: number;
  /** What only restore points keep, and `changes` when a sweep found that. */
  readonly pointSpace?: { readonly bytes: number; readonly changes: number };
  /** `changes` after a snapshot or point was last deleted. */
  readonly deletedAtChange?: number;
}

export const nextVersion = (record: DiskRecord, change: Partial<DiskRecord>): DiskRecord => ({
  ...record,
  version: record.version + 1,
  changes: record.changes + 1,
  ...change,
});

export const nextEpoch = (record: DiskRecord, change: Partial<DiskRecord>): DiskRecord =>
  nextVersion(record, { epoch: record.epoch + 1, ...change });

export const requireReady = (id: string, record: DiskRecord | undefined): DiskRecord => {
  if (record?.state !== 'ready') throw new ShoalError('NOT_FOUND', `Cannot find disk ${id}`);
  return record;
};

/** Throws CONTENDED if the disk has moved on from `seen`. */
export const requireVersion = (seen: DiskRecord, record: DiskRecord | undefined): DiskRecord => {
  if (record?.uid === seen.uid && record.version === seen.version) return record;
  throw new ShoalError('CONTENDED', `Cannot change disk ${seen.id}: it was changed meanwhile`);
};

/** Disks are spread over this many partition keys, so that they can be listed. */
export const shards = Array.from({ length: 64 }, (_, index) => `disks-${index}`);
export const shardOf = (id: string): string => `disks-${crc32(id) % shards.length}`;

export interface Records {
  get(id: string): Promise<DiskRecord | undefined>;
  /** As `Registers.change`. */
  change<Next extends DiskRecord | undefined>(
    id: string,
    next: (record: DiskRecord | undefined) => Next,
  ): Promise<Next>;
  list(shard: string, range?: Pick<TableRange, 'prefix' | 'fromAnyCopy'>): AsyncIterable<DiskRecord>;
}

export const openRecords = (tables: Pick<Tables, 'registers'>): Records => {
  const table = tables.registers<DiskRecord>({ name: 'disk', wide: 6 });
  return {
    get: (id) => table.get(shardOf(id), id),
    change: (id, next) => table.change(shardOf(id), id, next) as Promise<ReturnType<typeof next>>,
    async *list(shard, range) {
      for await (const { row } of walkRows(table, shard, { limit: 100, ...range })) yield row;
    },
  };
};

export const findSnapshot = (
  { diskId, snapshotId }: SnapshotRef,
  record: DiskRecord | undefined,
): Snapshot => {
  const snapshot = record?.snapshots.find(({ id, isPending }) => id === snapshotId && !isPending);
  if (!snapshot) throw new ShoalError('NOT_FOUND', `Cannot find snapshot ${snapshotId} of disk ${diskId}`);
  return snapshot;
};

export const fenced = (id: string, record: DiskRecord | undefined): ShoalError =>
  new ShoalError('GONE', `Disk ${id} was ${record?.state === 'ready' ? 'taken from this host' : 'deleted'}`);

/** Does any disk that was adopted with `isLent` still lack its own references? Reads all records. */
export const hasBorrowers = async (records: Pick<Records, 'list'>): Promise<boolean> => {
  for (const shard of shards)
    for await (const { parents } of records.list(shard))
      if (parents.some(({ pinId }) => pinId === outsideLoan.pinId)) return true;
  return false;
};
