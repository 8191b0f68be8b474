/** The options of `shoal init` and `shoal dev up` that restore a backup. */
import type { Command } from 'commander';
import { ShoalError } from '../../proto/error.ts';
import { type RestoreRequest, restoreVariable } from '../../proto/restore.ts';
import { readRecoveryKey, readTargetAddress, s3Options, type TargetOptions } from './target-options.ts';

export interface RestoreOptions extends TargetOptions {
  readonly from?: string;
  readonly backup?: string;
  readonly fromCluster?: string;
  readonly stopped?: true;
  readonly drill?: true;
}

export const restoreOptionNames: readonly string[] = [
  ...['from', 'endpoint', 'region', 'credentialsFile', 'caFile', 'keyFile'],
  ...['backup', 'fromCluster', 'stopped', 'drill'],
];

export const restoreOptions = (command: Command): Command =>
  s3Options(
    command.option(
      '--from <url>',
      'restore the cloud from a backup target: s3://BUCKET/PREFIX or a directory',
    ),
  )
    .option('--key-file <file>', "the target's recovery key")
    .option('--backup <id>', 'the backup to restore (default: the newest)')
    .option('--from-cluster <id>', 'whose backup to restore, if several clusters use the target')
    .option('--stopped', 'leave all restored servers stopped')
    .option('--drill', "mark the new cluster as a test, whose backups never pass for the cloud's");

/** What the agent program's `init` needs in its environment. Undefined without `--from`. */
export const restoreEnv = (options: RestoreOptions): NodeJS.ProcessEnv | undefined => {
  const { from, backup, fromCluster: cluster, stopped: keepsStopped = false } = options;
  if (from === undefined) {
    const given = restoreOptionNames.find((name) => name in options);
    if (given === undefined) return undefined;
    throw new ShoalError(
      'BAD_REQUEST',
      `--${given.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`)} needs --from`,
    );
  }
  const access = { ...readTargetAddress(from, options), key: readRecoveryKey(options.keyFile) };
  const request: RestoreRequest = { access, backup, cluster, keepsStopped, isDrill: options.drill };
  return { [restoreVariable]: JSON.stringify(request) };
};
