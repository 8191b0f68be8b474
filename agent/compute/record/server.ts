/**
 * A server's record. Its host defines the machine from it at every start, so most operations are a change of the record:
 *
 *   attach, detach   add a disk as `attaching`, or mark it `detaching`
 *   rebuild          mark the root disk `detaching`, put a new one first, reboot hard
 *   rescue           put a rescue disk first, reboot hard
 *   resize           a cold move with another flavor
 *   convert          put a replicated copy of a local disk in its place, and mark the local one `detaching`
 *   shelve           convert the local disks, then set `host` to null
 *
 * A field that format 1 did not have is optional.
 */

import type { Personality } from '../../../proto/rest/compute/server.ts';
import type { DiskNames, DriverName, Hardware } from '../../hypervisor/port.ts';
import type { Flavor } from './flavor.ts';
import type { ImageFacts } from './image-facts.ts';
import type { Job } from './job.ts';

export type { Flavor };

export type KeyType = 'ssh' | 'x509';

/**
 * Nova's states that the host need not know: a rescued server runs like any other, and a suspended or shelved one is
 * stopped.
 */
export type Mode = 'rescued' | 'suspended' | 'shelved';

/**
 * Nova's vm_state. Those of the second line are never stored in a server's record: see `asObserved`. Only the history
 * holds `deleted`.
 */
export type VmState =
  | ('building' | 'active' | 'stopped' | 'paused' | 'resized' | 'error')
  | (Mode | 'shelved_offloaded' | 'unknown' | 'deleted');

/** Nova's task_state: what the keeper is about to do. Null: nothing, other requests may come. */
export type TaskState =
  | 'scheduling'
  | 'spawning'
  | 'powering-off'
  /** shoal's own. A host that does not know it also stops the machine at once. */
  | 'cutting_power'
  | 'powering-on'
  | 'rebooting'
  | 'rebooting_hard'
  | 'pausing'
  | 'unpausing'
  | 'migrating'
  | 'resize_migrating'
  | 'resize_finish'
  | 'resize_reverting'
  | 'rebuild_spawning'
  | 'rebuilding'
  | 'rescuing'
  | 'unrescuing'
  | 'suspending'
  | 'resuming'
  | 'shelving'
  | 'unshelving'
  | 'image_uploading'
  | 'image_backup'
  | 'deleting';

export interface Fault {
  readonly code: number;
  readonly message: string;
  readonly createdAtMs: number;
}

export interface FailedStart {
  readonly host: string;
  /** It names the host. */
  readonly message: string;
  readonly atMs: number;
}

export interface OpenRequest {
  readonly requestId: string;
  readonly atMs: number;
}

export interface Failure {
  /** A task's number or a request's id. */
  readonly of: number | string;
  readonly message: string;
}

/** What a disk holds when the host creates it. */
export type DiskOrigin =
  | { readonly kind: 'image'; readonly imageId: string }
  /** A copy of another disk in the server's list, made while the machine is stopped. */
  | { readonly kind: 'disk'; readonly diskId: string }
  /** Empty. The host formats it if its role is `swap` or `ephemeral`. */
  | { readonly kind: 'blank' };

interface DiskFields {
  /** A UUID that is never used again. For `replicated` and `volume`, the id of the replicated disk. */
  readonly id: string;
  readonly role: 'root' | 'ephemeral' | 'swap' | 'rescue' | 'data';
  /** Raising it grows the disk, also under a running guest. A disk is never smaller than its origin. */
  readonly sizeBytes: number;
  /**
   * attaching  the host creates the disk if it is the server's own, plugs it in, and sets `attached`
   * detaching  the host unplugs it, deletes it if it is the server's own, and removes the entry
   * kept       the disk exists, but the machine does not see it
   */
  readonly state: 'attaching' | 'attached' | 'detaching' | 'kept';
  /** The guest finds it in its metadata. */
  readonly tag?: string;
  /** Its serial number in the guest. Absent: the volume's id, or an own disk's. See `guest-identity.ts`. */
  readonly serial?: string;
}

/** A disk that belongs to the server and is deleted with it. */
export interface OwnDisk extends DiskFields {
  readonly storage: 'local' | 'replicated';
  readonly origin: DiskOrigin;
}

/** A Block Storage volume. It must exist before the server gets it. */
export interface VolumeDisk extends DiskFields {
  readonly storage: 'volume';
  readonly volumeId: string;
  readonly attachmentId: string;
  /** Its name in the guest, such as `/dev/vdb`: see `device-names.ts`. */
  readonly device: string;
  /** A data volume on the root disk's bus, for a guest without virtio drivers. */
  readonly isOnBootBus?: true | undefined;
  readonly deleteOnTermination: boolean;
  readonly isReadOnly?: boolean;
}

export type ServerDisk = OwnDisk | VolumeDisk;

/** A move to another host that is under way. Its steps are in `move-transitions.ts`. */
export interface Move {
  /** The id of its migration record. */
  readonly id: number;
  /** An evacuation leaves a host that is down, on request or by failover. */
  readonly kind: 'live' | 'cold' | 'evacuation';
  readonly source: string;
  /** Null while an evacuation may go to any host. */
  readonly target: string | null;
  /** The server's epoch on the target. */
  readonly epoch: number;
  /**
   * preparing  `host` is the source. A live target gets ready, a cold source stops, an evacuation waits for a host
   * copying    `host` is the source, and the target fetches memory or local disks
   * arriving   `host` is the target, which has yet to run the machine
   * verifying  a cold move waits for its user to confirm or revert it
   */
  readonly phase: 'preparing' | 'copying' | 'arriving' | 'verifying';
  /** What the server has on each side of a resize. */
  readonly resize?: Readonly<
    Record<'from' | 'to', { readonly flavor: Flavor; readonly disks: readonly ServerDisk[] }>
  >;
  /** How a cold move ends if it has no `verifying` phase. */
  readonly outcome?: 'confirmed' | 'reverted';
  /** Why an evacuation has found no host yet. */
  readonly problem?: string | undefined;
  /** The task that the server had when an evacuation began. */
  readonly interruptedTask?: TaskState | undefined;
  /** The evacuation leads out of ERROR. Until its hand-over the server keeps its fault, to which an abort returns it. */
  readonly wasInError?: true;
}

export interface Server {
  readonly id: string;
  readonly projectId: string;
  readonly userId: string;
  readonly name: string;
  /** The name as a host name may be; the guest gets it. */
  readonly hostName: string;
  /** Its instance id and SMBIOS UUID. Absent: its id. See `guest-identity.ts`. */
  readonly guestUuid?: string;
  /** The SMBIOS UUID that its request named. It replaces no instance id. */
  readonly smbiosUuid?: string;
  /** Place among the servers of one request, from 0. */
  readonly launchIndex: number;
  /** The same for all servers of one request. */
  readonly reservationId?: string;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
  readonly launchedAtMs: number | null;
  /** When the last rebuild was requested. Absent before format 5. */
  readonly rebuiltAtMs?: number;
  /** When the last rewind was requested. */
  readonly rewoundAtMs?: number;
  /** Only some of its disks may be rewound, so it must not start. */
  readonly isHalfRewound?: true | undefined;
  /** Its id is empty if the server boots from a volume. */
  readonly image: { readonly id: string; readonly name: string | null };
  /** As it was: a flavor that is deleted later does not change its servers. */
  readonly flavor: Flavor;
  /** From its image's properties. Its flavor may add to it: see `flavor-hardware.ts`. Absent: the default. */
  readonly hardware?: Hardware | undefined;
  /** What its owner has changed of that, as image properties. They override its image's: see `withChosen`. */
  readonly chosenProperties?: Readonly<Record<string, string>> | undefined;
  /** The same as `hardware` from the rescue image, while it is rescued. */
  readonly rescueHardware?: Hardware | undefined;
  /** The highest x86-64 level that the CPU model `common` has given it. Its guest may not boot below that. */
  readonly cpuLevel?: number;
  readonly key: { readonly name: string; readonly publicKey: string; readonly type?: KeyType } | null;
  readonly metadata: Readonly<Record<string, string>>;
  readonly description?: string | null;
  readonly tags?: readonly string[];
  /** While it is locked, only admins can change it. */
  readonly lock?: { readonly by: 'owner' | 'admin'; readonly reason: string | null } | null;
  readonly diskConfig: 'AUTO' | 'MANUAL';
  readonly accessIPv4: string;
  readonly accessIPv6: string;
  /** The user-mode NIC of a server created at format level 1. Null for all later servers, which have ports. */
  readonly macAddress: string | null;
  /** The ports that it was created with, in the order of its NICs. */
  readonly bootPortIds?: readonly string[];
  /** By port id. The guest finds them in its metadata. */
  readonly nicTags?: Readonly<Record<string, string>>;
  /** False saves a listing the read of its `server-boot` row. */
  readonly hasUserData?: boolean;
  /** Absent in format 1, where every server has one. */
  readonly hasConfigDrive?: boolean;
  /** Its host has retained the image's chunks, if they still existed. Format 1 did not. */
  readonly isBaseRetained?: boolean;
  /** What the guest posted to the metadata service, usually encrypted with its key pair. */
  readonly guestPassword?: string;
  /** Zone that was asked for. */
  readonly availabilityZone: string | null;
  /** Its server group, which may have been deleted since. */
  readonly groupId?: string | null;
  /** It counts against the quota only through the ledger. Absent or false if it was created at format 1. */
  readonly needsAdmission?: boolean;
  /** The agent that creates its volumes, which can take longer than the sweeper otherwise waits. */
  readonly builder?: string;
  /** The one that runs it; null before placement and after a build that failed. */
  readonly host: string | null;
  /** While it is built: the hosts that may take it if its own fails at that. Its scheduler hints allow them. */
  readonly alternates?: readonly string[] | undefined;
  /** The hosts that have passed it on because it did not start there. See `failed-starts.ts`. */
  readonly failedStarts?: readonly FailedStart[] | undefined;
  /** Grows with each host it is given to; the keeper of an older epoch lets go. */
  readonly epoch: number;
  /** Chosen when the server is created. Absent: QEMU. The disks of the other drivers are always local. */
  readonly driver?: DriverName | undefined;
  /** The machine boots from the first that it has. Absent: one local root disk, made from the server's image. */
  readonly disks?: readonly ServerDisk[];
  /** The names of its own disks and its config drive in the guest, by label. Absent until its host has recorded them. */
  readonly ownDevices?: DiskNames;
  /** The PCI slot of each port's NIC, so that the guest's interfaces keep their names on another host. */
  readonly nicSlots?: Readonly<Record<string, number>>;
  /** Ports that its host is to plug in. */
  readonly attachingPortIds?: readonly string[];
  /** Ports that its host is to unplug and then release. */
  readonly detachingPortIds?: readonly string[];
  readonly move?: Move | undefined;
  /** The last live migration that a rebalance began, whatever came of it. */
  readonly rebalanced?: { readonly runId: string; readonly from: string; readonly atMs: number };
  /** The highest epoch given to a move. An aborted move may leave a machine behind, so its epoch is not used again. */
  readonly reservedEpoch?: number;
  /** The term of its host's lease in which the machine may run. Absent: it has not run under a lease on this host. */
  readonly leaseTerm?: number | undefined;
  readonly wanted: 'running' | 'stopped' | 'paused' | 'deleted';
  readonly vmState: VmState;
  readonly taskState: TaskState | null;
  readonly mode?: Mode | undefined;
  readonly job?: Job | undefined;
  /** The snapshot that shelving makes. The server keeps its own disks, so it does not depend on that image. */
  readonly shelvedImageId?: string | undefined;
  /** How many of its tasks have ended. It links an instance action to its outcome. */
  readonly tasksEnded?: number;
  /** By subject: the requests for work beside its task. See `outcomes.ts`, also for the next. */
  readonly openRequests?: Readonly<Record<string, OpenRequest>>;
  readonly failures?: readonly Failure[];
  readonly fault: Fault | null;
}

export interface ServerBoot {
  /** Base64, as it came. */
  readonly userData: string | null;
  readonly adminPassword: string;
  /** Replaces it while the server is rescued. */
  readonly rescuePassword?: string;
  /** For the config drive. */
  readonly files?: Personality | undefined;
  /** As it was at the last build or rebuild. Absent before format level 5. */
  readonly image?: ImageFacts;
  readonly replaced?: ReplacedGuest;
}

/** What belonged to the root disk before the rebuild at `atMs`. */
export interface ReplacedGuest {
  readonly atMs: number;
  readonly rootId: string;
  readonly record: Pick<
    Server,
    'image' | 'hardware' | 'chosenProperties' | 'key' | 'guestPassword' | 'rebuiltAtMs'
  >;
  readonly image?: ImageFacts;
}
