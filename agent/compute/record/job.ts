import type { SnapshotRef } from '../../disk/port.ts';
import type { Hardware } from '../../hypervisor/port.ts';
import type { Flavor } from './flavor.ts';

/** Gives disks the content that they had at a restore point. */
export interface RewindJob {
  readonly kind: 'rewind';
  readonly pointId: string;
  /** The id that the present gets. */
  readonly undoPointId: string;
  readonly disks: readonly { readonly diskId: string; readonly source: SnapshotRef }[];
  /** What the server is to be afterwards. */
  readonly wanted: 'running' | 'stopped';
}

/** Gives the server other hardware, or other CDs. The server has no task state meanwhile. */
export interface HardwareJob {
  readonly kind: 'hardware';
  readonly hardware: Hardware;
  readonly chosenProperties: Readonly<Record<string, string>>;
  /** If the disk bus changes: the data volumes that are to be on it. */
  readonly bootBusVolumeIds?: readonly string[];
  readonly updatesCertificates?: true;
}

/** Gives the server a flavor that differs only in its larger root disk. The server has no task state meanwhile. */
export interface GrowJob {
  readonly kind: 'grow';
  readonly flavor: Flavor;
}

/**
 * Work that a server's host does once, on request. The record holds the job until it is done, so a restarted agent or
 * the server's next host does it again from the start.
 */
export type Job =
  /** Copies the root disk into the queued image, and then deletes the backups that it replaces. */
  | { readonly kind: 'snapshot'; readonly imageId: string; readonly expiredImageIds: readonly string[] }
  /** Overwrites the root volume with an image, or the volume snapshot that it names, by way of a scratch disk. */
  | {
      readonly kind: 'reimage';
      readonly imageId: string;
      readonly snapshot?: SnapshotRef | undefined;
      readonly scratchId: string;
    }
  | RewindJob
  | HardwareJob
  | GrowJob
  /** `offload` gives up the host of a shelved server, once the server's task has ended. */
  | { readonly kind: 'suspend' | 'resume' | 'offload' };
