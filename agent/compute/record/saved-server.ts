/** A server as it was at one instant: what a restore point or a backup keeps beside the content of its disks. */
import type { SnapshotRef } from '../../disk/port.ts';
import type { SavedVolume } from '../../volume/port.ts';
import type { SavedFirmware } from './firmware-rows.ts';
import type { Server, ServerBoot } from './server.ts';

export interface SavedNic {
  /** Of the port that the server had. Absent, like the next, in what was saved before format 10. */
  readonly id?: string;
  readonly macAddress?: string;
  readonly networkId: string;
  readonly securityGroupIds: readonly string[];
  /** It has port security and no group, so it lets nothing through. */
  readonly isClosed?: boolean;
  /** A free port of the project, to use in place of a new one. */
  readonly portId?: string | undefined;
}

/** Plain data. */
export interface SavedServer extends SavedFirmware {
  readonly record: Server;
  /** Holds the admin password and the user data. */
  readonly boot: ServerBoot;
  readonly nics: readonly SavedNic[];
  /** The attached ones. An admin may have attached one of another project. */
  readonly volumes: readonly SavedVolume[];
}

/** The content of a server's disks, by the id that each has in `record.disks`. */
export type DiskContents = Readonly<Record<string, SnapshotRef>>;

export interface CopyChoices {
  /** It is not started, even if the saved server was running. */
  readonly keepsStopped?: boolean | undefined;
  /** Its guest sees the copy's own id as its instance id, and does not get the original's user data. */
  readonly isNewInstance?: boolean | undefined;
}

export interface ServerCopy extends CopyChoices {
  /** A fresh UUID. If that server exists, nothing else is created. */
  readonly id: string;
  readonly name: string;
  readonly saved: SavedServer;
  /** The original's, which a restore point does not hold. */
  readonly presentUserData?: string | null;
  /** A volume that has no entry here is left out. */
  readonly disks: DiskContents;
  /** Default: new addresses on the saved networks. */
  readonly nics?: readonly SavedNic[] | undefined;
  /** Available volumes of the project, by the id of the saved volume that each stands for. They need no content. */
  readonly volumeIds?: Readonly<Record<string, string>>;
}

export interface ServerRewind {
  readonly pointId: string;
  /** The id that the present gets. */
  readonly undoPointId: string;
  readonly saved: SavedServer;
  /** Only of disks that the server's project owns. */
  readonly disks: DiskContents;
  readonly keepsStopped?: boolean | undefined;
}

/** The disks that a point of a server covers. */
export interface Coverage {
  /** The replicated ones, volumes included. */
  readonly diskIds: readonly string[];
  /** By disk id. */
  readonly volumeIds: Readonly<Record<string, string>>;
  readonly hasLocalCopies: boolean;
  /** Call it once the disks are cut. Undefined if the server is gone. Throws BUSY if its disks have changed meanwhile. */
  save(): Promise<SavedServer | undefined>;
}

export interface CoverageOptions {
  /** A backup also has the server's secrets, and the volumes of other projects. */
  readonly isBackup: boolean;
  /** An undo point is taken by the rewind that is about to replace the disks. */
  readonly isUndo: boolean;
}
