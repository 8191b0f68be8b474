/** What `shoal init --from` asks of the agent program, and what that prints and keeps. */
import type { TargetAddress } from './backup-target.ts';
import type { CopyResult } from './copy-result.ts';

/** Holds a `RestoreRequest` as JSON. Unlike an argument, the environment is hidden from other users. */
export const restoreVariable = 'SHOAL_RESTORE_REQUEST';
/** In the data directory. While the first is there, no agent starts. */
export const unfinishedRestoreFile = 'restore-unfinished.json';
export const restoreReportFile = 'restore-report.json';
/** Says that the cluster was created as a standby. */
export const followedFile = 'followed.json';

export const withheldSettingsFile = 'withheld-settings.json';

export interface RestoreRequest {
  /** With the recovery key, as 64 hex digits. */
  readonly access: TargetAddress & { readonly key: string };
  /** A backup's id. Default: the newest. */
  readonly backup?: string | undefined;
  /** A cluster's id or name. */
  readonly cluster?: string | undefined;
  readonly keepsStopped: boolean;
  /** The new cluster's backups must never be taken for those of the cloud. */
  readonly isDrill?: boolean | undefined;
  /** The new cluster is a standby, and restores nothing until it is promoted. */
  readonly follows?: boolean | undefined;
}

export interface RestoreNote {
  /**
   * damaged   the backup had it, but the target has lost some or all of it
   * missing   the backup lacks it
   * repaired  it disagreed with another record, or was in the middle of a change
   * changed   every restore changes it, because it belongs to the old hosts or could harm the old cluster
   * unavailable  a standby lacks something that it needs, such as a host with room or a network
   */
  readonly kind: 'damaged' | 'missing' | 'repaired' | 'changed' | 'unavailable';
  /** It is missing because it had no data, or because the backup was not meant to hold it. The restore is still complete. */
  readonly isLeftOut?: true;
  /** Such as `server` or `port`. */
  readonly type: string;
  readonly id: string;
  readonly name: string | null;
  readonly text: string;
}

export interface RestoreReport {
  readonly backupId: string;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly backupAt: string;
  readonly counts: Readonly<Record<'servers' | 'volumes' | 'images' | 'buckets' | 'objects', number>>;
  /** Of the chunks that arrive after the agent has started. */
  readonly dataBytes: number;
  readonly notes: readonly RestoreNote[];
  /** Absent before 0.12.0. */
  readonly result?: CopyResult;
}
