/**
 * Named byte strings at a target. A name is a path of plain ASCII below the target's URL, and is written once.
 * Every call may throw FORBIDDEN, UNREACHABLE, or NOT_FOUND for a bucket or directory that is not there.
 */

export interface Listed {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedAtMs: number;
  /** In a storage class that cannot be read until it is thawed. */
  readonly isArchived?: true;
  /** Of a bucket with versions: all of them, and then its delete markers. */
  readonly versions?: readonly string[];
}

/** hidden: a bucket with versions has only added a delete marker, and keeps the bytes. */
export type Deletion =
  { readonly state: 'deleted' | 'hidden' } | { readonly state: 'refused'; readonly reason: string };

export interface TargetStore {
  /** The URL, for messages. */
  readonly label: string;
  /** Whole and durable when it resolves. Throws DISK_FULL. */
  put(name: string, bytes: Uint8Array, signal: AbortSignal): Promise<void>;
  /** Reads into `into`, and cuts off what does not fit. Undefined only if the target itself says that there is no such object. */
  get(name: string, into: Uint8Array, signal: AbortSignal): Promise<Uint8Array | undefined>;
  /** As `get`, but the oldest version of an object that was overwritten or hidden by a delete marker. */
  getOriginal(name: string, into: Uint8Array, signal: AbortSignal): Promise<Uint8Array | undefined>;
  /** All objects below a folder such as `a/b/`, also hidden ones, in bounded memory. */
  list(folder: string, signal: AbortSignal): AsyncIterable<Listed>;
  /** The names of the folders in a folder. */
  folders(folder: string, signal: AbortSignal): Promise<string[]>;
  /** Deletes every version. Idempotent. */
  delete(object: Listed, signal: AbortSignal): Promise<Deletion>;
  /** The region that a bucket turned out to be in. */
  region?(): string;
}

/** At the top of every target. In a directory it also shows that the file system is mounted. */
export const markerName = 'shoal-archive.json';

export const archivedFault =
  'is in an archive class. Thaw it to read it, and remove the lifecycle rule that moved it';
