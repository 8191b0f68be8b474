/**
 * The Block Storage service, as Compute uses it. Each change is atomic and idempotent. Errors have Cinder's status:
 * NOT_FOUND, BAD_REQUEST for a wrong state or size, TOO_LARGE for a quota. Every call may throw QUORUM_MISSED.
 *
 *   available ──reserve──> reserved ──attach──> in-use ──beginDetach──> detaching ──detach──> available
 *
 * A volume has at most one attachment, so the volume's and the server's ids name it.
 */

import type { IoLimits } from '../disk/io-limits.ts';
import type { SnapshotRef } from '../disk/port.ts';
import type { Store } from '../table/transaction/port.ts';

export interface Caller {
  readonly projectId: string;
  readonly userId: string;
  readonly isAdmin: boolean;
  /** Of a copy, such as a fork: the project whose private flavors and volume types it may use. */
  readonly originalId?: string | undefined;
  /** Of a copy: it may use the images that its original could at this time. */
  readonly copiedAtMs?: number | undefined;
}

export type Metadata = Readonly<Record<string, string>>;

export interface Volume {
  readonly id: string;
  readonly projectId: string;
  readonly name: string | null;
  /** Cinder's status, such as `creating`, `available`, `in-use` or `error`. */
  readonly status: string;
  readonly sizeGib: number;
  /** The replicated disk (`disk/port.ts`) that holds the data. It does not change while the volume is attached. */
  readonly diskId: string;
  readonly isBootable: boolean;
  /** Its serial number in a guest. Absent: its id. */
  readonly serial?: string;
  /** The guest must get a read-only device. */
  readonly isReadOnly: boolean;
  /** Of the image that it came from: `image_id`, `image_name`, `min_ram`, `min_disk` and the properties. */
  readonly imageMetadata: Metadata;
}

export interface Snapshot {
  readonly id: string;
  readonly volumeId: string;
  readonly status: string;
  readonly sizeGib: number;
  /** Its data. Null until it is available. */
  readonly ref: SnapshotRef | null;
  readonly isBootable: boolean;
  readonly imageMetadata: Metadata;
}

/** A volume as it was at one instant, without its content. Plain data. */
export interface SavedVolume extends Omit<Volume, 'status'> {
  readonly description: string | null;
  readonly metadata: Metadata;
  readonly typeId: string;
}

export interface Reservation {
  readonly serverId: string;
  /** What `terminate` does with the volume. */
  readonly deleteOnTermination: boolean;
}

export interface ServerAttachment extends Reservation {
  /** Cinder's attachment id. */
  readonly id: string;
  readonly volumeId: string;
  readonly status: 'reserved' | 'attached' | 'detaching';
  readonly createdAtMs: number;
}

export type VolumeSource =
  { readonly kind: 'blank' } | { readonly kind: 'image' | 'snapshot'; readonly id: string } | SavedSource;

/** Whoever names it has checked that the project may read `disk`. */
export interface SavedSource {
  readonly kind: 'saved';
  readonly saved: SavedVolume;
  readonly disk: SnapshotRef;
  /** For a new volume: what a guest is to see of it. */
  readonly serial?: string | undefined;
  readonly isReadOnly?: boolean | undefined;
}

export interface VolumeRequest {
  /** A fresh UUID. */
  readonly id: string;
  readonly source: VolumeSource;
  /** May be left out for a snapshot. */
  readonly sizeGib?: number | undefined;
  /** The name or id of a volume type. */
  readonly type?: string | undefined;
  readonly name?: string | undefined;
}

interface Attachments {
  /** Throws BAD_REQUEST unless the volume is available or this server has it. Again: sets `deleteOnTermination`. */
  reserve(caller: Caller, volumeId: string, reservation: Reservation): Promise<ServerAttachment>;
  /**
   * Makes a reserved volume `in-use`, and undoes `beginDetach`. Call it again when the server changes its host.
   * Throws CONFLICT unless the server has the volume. `device` is like `/dev/vdb`.
   */
  attach(
    volumeId: string,
    serverId: string,
    place: { device: string; hostName: string | null; hostId?: string | null },
  ): Promise<void>;
  /** The guest now has the volume under this name. Does nothing unless the server has the volume. */
  rename(volumeId: string, serverId: string, device: string): Promise<void>;
  /** Does nothing unless the server has the volume. */
  beginDetach(volumeId: string, serverId: string): Promise<void>;
  /** Frees the volume from any state. Close its disk first. Does nothing unless the server has the volume. */
  detach(volumeId: string, serverId: string): Promise<void>;
  /**
   * Detaches all volumes of a deleted server, and deletes those that `isDeleted` chooses: by default those marked
   * `deleteOnTermination`. As in Nova, one that has snapshots stays.
   */
  terminate(
    serverId: string,
    isDeleted?: (volume: Pick<Volume, 'id' | 'projectId'>, isMarked: boolean) => boolean,
  ): Promise<void>;
  /** Whether the server has the volume, in any state. Linearizable. */
  isHeld(volumeId: string, serverId: string): Promise<boolean>;
  /** Oldest first. */
  ofServer(serverId: string): Promise<ServerAttachment[]>;
  /** This host's share of all servers' attachments, to find those of lost servers. The live hosts cover all. */
  walk(signal?: AbortSignal): AsyncIterable<ServerAttachment>;
}

export interface Proxied {
  readonly id: string;
  readonly status: string;
  readonly sizeGib: number;
  readonly name: string | null;
  readonly description: string | null;
  readonly createdAtMs: number;
}

export interface ProxiedVolume extends Proxied {
  readonly zone: string;
  readonly type: string | null;
  readonly snapshotId: string | null;
  readonly metadata: Metadata;
  readonly attachment: { readonly serverId: string | null; readonly device: string | null } | null;
}

export interface ProxiedSnapshot extends Proxied {
  readonly volumeId: string;
}

export interface ProxyCollection<Item, Fields> {
  /** Those of the caller's project, oldest first. */
  list(caller: Caller): Promise<Item[]>;
  get(caller: Caller, id: string): Promise<Item>;
  create(caller: Caller, fields: Fields): Promise<Item>;
  delete(caller: Caller, id: string): Promise<void>;
}

type Texts<Name extends string> = Readonly<Record<Name | 'name' | 'description', string | undefined>>;

/** For Nova's `os-volumes` and `os-snapshots`. */
export interface VolumeProxy {
  readonly volumes: ProxyCollection<
    ProxiedVolume,
    Texts<'type' | 'zone' | 'snapshotId'> & {
      readonly sizeGib: number;
      readonly metadata: Metadata | undefined;
    }
  >;
  readonly snapshots: ProxyCollection<
    ProxiedSnapshot,
    Texts<never> & { readonly volumeId: string; readonly force: boolean }
  >;
}

/** A snapshot that comes with a new volume. Its id is a fresh UUID, and it takes `ref` over. */
export interface SnapshotCopy
  extends Pick<
    SavedVolume,
    'id' | 'name' | 'description' | 'metadata' | 'sizeGib' | 'isBootable' | 'imageMetadata'
  > {
  readonly ref: SnapshotRef;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
}

/** With what a snapshot otherwise takes from its new volume. */
export type LoneSnapshotCopy = SnapshotCopy & { readonly volumeId: string; readonly typeId: string };

export interface VolumeCopy extends Omit<SavedSource, 'kind'> {
  /** A fresh UUID. If that volume exists, nothing else is created. */
  readonly id: string;
  readonly name: string | null;
  readonly snapshots?: readonly SnapshotCopy[];
}

export interface VolumeRewind extends Omit<SavedSource, 'kind'> {
  readonly pointId: string;
  /** The id that the present gets. */
  readonly undoPointId: string;
}

/** For restore points and backups. */
export interface VolumeRewinds {
  /** In any project. Its `diskId` is empty while it has no data. */
  find(id: string): Promise<SavedVolume | undefined>;
  list(projectId: string): Promise<SavedVolume[]>;
  /** The id of the server that it is attached to. */
  serverOf(id: string): Promise<string | undefined>;
  /** The two points of a rewind that is under way. */
  pointsInUse(id: string): Promise<string[]>;
  /** Throws BAD_REQUEST unless the volume is available. Resolves with a wait for the end, which throws if it has failed. */
  begin(caller: Caller, id: string, rewind: VolumeRewind): Promise<(signal?: AbortSignal) => Promise<void>>;
  /** `keepPresent` runs on any host before the volume changes, and may run again afterwards. */
  onRewind(keepPresent: (volumeId: string, undoPointId: string) => Promise<void>): void;
  /** Gives the volume the image metadata that it had, after Compute has rewound its disk. */
  restoreImage(saved: SavedVolume): Promise<void>;
  /** Resolves when the volume is available. If that fails, it throws and the volume is gone. */
  createCopy(caller: Caller, copy: VolumeCopy, signal?: AbortSignal): Promise<void>;
  /** For the user: how a copy in the caller's project differs from what was saved. */
  copyNotes(caller: Caller, saved: SavedVolume): Promise<string[]>;
  /** Gives the caller's project a snapshot that comes without its volume. Throws for a quota. */
  createSnapshotCopy(caller: Caller, snapshot: LoneSnapshotCopy): Promise<void>;
  /** Its project, or undefined if there is no such snapshot. */
  ownerOfSnapshot(id: string): Promise<string | undefined>;
}

export interface Volumes {
  /** For restores, which copy records. */
  readonly store: Store;
  readonly rewinds: VolumeRewinds;
  readonly proxy: VolumeProxy;
  readonly attachments: Attachments;
  /** Throws NOT_FOUND unless the caller may see it. */
  get(caller: Caller, id: string): Promise<Volume>;
  /** From the QoS specs of the volume's type, and its size. */
  limitsOf(volumeId: string): Promise<IoLimits>;
  /** -1: no limit. */
  gigabytesQuotaOf(projectId: string): Promise<number>;
  getSnapshot(caller: Caller, id: string): Promise<Snapshot>;
  /** Checks source, size, type and quota of all requests and snapshots together, and changes nothing. */
  check(
    caller: Caller,
    requests: readonly Omit<VolumeRequest, 'id'>[],
    snapshots?: readonly Omit<LoneSnapshotCopy, 'ref'>[],
  ): Promise<void>;
  /**
   * Creates the volume, reserved for the server in the same step, so `terminate` finds it whatever fails later.
   * Resolves when the disk can be opened. If that fails, it throws and the volume is gone.
   */
  create(
    caller: Caller,
    request: VolumeRequest,
    reservation: Reservation,
    signal?: AbortSignal,
  ): Promise<Volume>;
  /** Replaces the volume's image metadata, after Compute has overwritten its disk with that image. */
  recordImage(caller: Caller, volumeId: string, imageId: string): Promise<void>;
  /** Also of a volume in use. `id` is a fresh UUID. Resolves when the snapshot is available. */
  createSnapshot(caller: Caller, request: { id: string; volumeId: string; name: string }): Promise<Snapshot>;
  /** Does nothing if there is no such snapshot. */
  deleteSnapshot(caller: Caller, id: string): Promise<void>;
  /**
   * `resize` runs on any host after the disk of an attached volume has grown, and must make the guest see the size.
   * It is called again until it resolves; the volume is `extending` until then.
   */
  onGrown(resize: (volume: Volume, serverId: string) => Promise<void>): void;
  /** `quiesce` must run `work`, which takes a snapshot of a disk that this writer has open. */
  onSnapshot(quiesce: (writerId: string, work: () => Promise<unknown>) => Promise<unknown>): void;
  /** `forget` runs once a forced detach has freed a server's volume, before its writer is evicted. It must end within seconds. */
  onTaken(forget: (attachmentId: string, serverId: string) => Promise<void>): void;
}
