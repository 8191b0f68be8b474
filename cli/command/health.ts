/** shoal health. */

import type { Command } from 'commander';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { findingsIn } from '../../proto/finding.ts';
import { replicationText, safeReplicasMin } from '../../proto/replication-text.ts';
import type { Health } from '../../proto/rest/cluster/upkeep.ts';
import { bytes, printOne } from '../output.ts';
import { type Wait, waitOption, waitUntil } from '../wait.ts';
import { online, settingsOf } from './options.ts';

/** How backups are set up. Scripts that add a target, restore a cloud or replace a host must not hang on these, or on busy guests. */
const neverAwaited = /^(BACKUP_(PENDING|PAUSED|MISSING|BUCKET_UNMATCHED)$|GUESTS_WAIT_)/;
/** Also what an older release did not report, and what ends only when all hosts are upgraded. */
const ignoredWhileUpgrading =
  /^((HOST_NOT_UPGRADED|VOTERS_NOT_SPREAD|CAPACITY_EXCEEDED)$|ZONE_|BACKUP_|GUESTS_WAIT_)/;

const healthText = (health: Health, replicas = safeReplicasMin): string => {
  const { status, hosts, layout, findings, advice = [], bytesToFree, metadataBytes } = health;
  const state = `${layout.settled ? 'settled' : 'settling'}${layout.paused ? ', paused' : ''}`;
  const summary = `${status}: ${hosts.alive} of ${hosts.total} hosts alive, layout ${layout.newest} ${state}`;
  const waiting = bytesToFree ? `, ${bytes(bytesToFree)} of deleted data to free` : '';
  const metadata = metadataBytes ? `, ${bytes(metadataBytes)} of metadata and small objects` : '';
  return [
    summary + metadata + waiting,
    ...(replicas < safeReplicasMin ? [replicationText(replicas)] : []),
    ...findings,
    ...advice.map(({ text, nextStep }) => `Advice: ${text}. ${nextStep}`),
  ].join('\n  ');
};

/** The exit statuses of `--check`, which are those of a Nagios plugin. */
const checkStatuses = { green: 0, yellow: 1, red: 2, unknown: 3 } as const;

/** With `--check` every error has one status, so that none looks like a state of the cluster. */
export const checkErrorStatus = (args: readonly string[]): number | undefined =>
  args.includes('health') && args.some((arg) => /^--check(=|$)/.test(arg))
    ? checkStatuses.unknown
    : undefined;

interface HealthOptions {
  readonly wait?: Wait;
  readonly upgrading?: true;
  readonly check?: true;
}

/** Health itself needs no quorum. Keystone's errors have no code, so a client sees every 503 as BUSY. */
const explainLogin = (cause: unknown): never => {
  if (!hasCode(cause, 'BUSY') || !cause.message.includes('replicas')) throw cause;
  throw new ShoalError(
    cause.code,
    'Cannot log in, because too many hosts are down. Run "shoal health" as root on a host that is up, without --cloud or OS_* variables',
    { cause },
  );
};

export const healthCommands = (program: Command): void => {
  online(program.command('health').description('show whether all hosts are up and all data has its replicas'))
    .addOption(
      waitOption('health is green, but for busy hosts and backups that are paused or yet to be made'),
    )
    .option('--upgrading', 'with --wait: do not wait for hosts that are not upgraded yet, or for backups')
    .option('--check', 'exit with 0 for green, 1 for yellow, 2 for red, and 3 if the health is unknown')
    .action(async ({ wait, upgrading, check }: HealthOptions, command: Command) => {
      const { operator, format } = settingsOf(command);
      const ask = async (): Promise<Health> =>
        (await operator.call('GET /health').catch(explainLogin)).health;
      const report = async (health: Health): Promise<undefined> => {
        if (check) process.exitCode = checkStatuses[health.status];
        if (format === 'json') return void printOne(format, health);
        // With more hosts, too few replicas are a finding.
        const isSmall = health.status === 'green' && health.hosts.total < safeReplicasMin;
        const replicas = isSmall ? (await operator.call('GET /layout')).layout.replicas : undefined;
        process.stdout.write(`${healthText(health, replicas)}\n`);
      };
      if (wait === undefined) return report(await ask());
      const ignored = upgrading ? ignoredWhileUpgrading : neverAwaited;
      await waitUntil(wait, async () => {
        const health = await ask();
        const pending = findingsIn(health).find(({ code }) => !ignored.test(code));
        if (!pending) return report(health);
        // These last for hours, or until somebody acts.
        return pending.code.startsWith('BACKUP_') ? `${pending.text}. ${pending.nextStep}` : pending.text;
      }).catch(async (error: unknown) => {
        if (!check || !hasCode(error, 'TIMEOUT')) throw error;
        await report(await ask());
      });
    });
};
