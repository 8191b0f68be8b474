/** QEMU's backup jobs, which copy local disks into files as they were at one instant, while the guest goes on writing. */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { migrationPollMs } from '../limits.ts';
import { slotIds } from './components.ts';
import type { Machine } from './machine.ts';
import { powerOf } from './power.ts';

/** Of the jobs, their target nodes and their files. */
const prefix = 'copy';

export interface Action {
  readonly type: string;
  readonly data: Readonly<Record<string, unknown>>;
}

export interface Backup {
  readonly slot: number;
  /** An empty qcow2 file in the machine's folder, which the machine may write. */
  readonly file: string;
  /** What to copy, as `blockdev-backup` takes it. */
  readonly scope: Action['data'];
  /** They take effect at the same instant. */
  readonly actions?: readonly Action[];
}

interface BlockJob {
  readonly id: string;
  readonly status: string;
  readonly error?: string;
}

export interface BlockNode {
  readonly 'node-name': string;
  readonly image: { readonly 'virtual-size': number };
  readonly 'dirty-bitmaps'?: readonly {
    readonly name?: string;
    readonly recording: boolean;
    readonly count: number;
  }[];
}

export const blockNodesOf = async ({ qemu }: Machine): Promise<BlockNode[]> =>
  (await qemu.execute('query-named-block-nodes', { flat: true })) as BlockNode[];

export const copyFileOf = (slot: number): string => `${prefix}${slot}.qcow2`;

const jobsOf = async ({ qemu }: Machine): Promise<BlockJob[]> =>
  ((await qemu.execute('query-jobs')) as BlockJob[]).filter(({ id }) => id.startsWith(prefix));

const awaitJobs = async (machine: Machine, signal?: AbortSignal): Promise<BlockJob[]> => {
  for (let delayMs = migrationPollMs; ; delayMs = Math.min(2 * delayMs, 50 * migrationPollMs)) {
    const jobs = await jobsOf(machine);
    if (jobs.every(({ status }) => status === 'concluded')) return jobs;
    await machine.runtime.timers.sleep(delayMs, signal);
  }
};

/** The commands for what has ended by itself fail harmlessly. */
const endJobs = async (machine: Machine): Promise<void> => {
  const attempt = (name: string, parameters: Record<string, string>) =>
    machine.qemu.execute(name, parameters).catch(() => undefined);
  for (const { id } of await jobsOf(machine)) await attempt('job-cancel', { id });
  for (const { id } of await awaitJobs(machine)) await attempt('job-dismiss', { id });
  for (const { 'node-name': name } of await blockNodesOf(machine))
    if (name.startsWith(prefix)) await attempt('blockdev-del', { 'node-name': name });
};

export const copyFilesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder)).filter((name) => name.startsWith(prefix) && name.endsWith('.qcow2'));

/** Removes the jobs and files of a copy, also of one that an earlier agent left. Call it under the machine's lock. */
export const clearCopies = async (machine: Machine): Promise<void> => {
  const names = await copyFilesIn(machine.folder);
  if (names.length > 0 && (await powerOf(machine)) !== 'stopped') await endJobs(machine);
  for (const name of names) await rm(join(machine.folder, name), { force: true });
};

/** `atInstant` must call `cut`, which fixes the instant. The files are complete and closed when it resolves. */
export const runBackups = async (
  machine: Machine,
  backups: readonly Backup[],
  atInstant: (cut: () => Promise<void>) => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> => {
  const { qemu } = machine;
  try {
    for (const { slot, file } of backups)
      await qemu.execute('blockdev-add', {
        'node-name': `${prefix}${slot}`,
        driver: 'qcow2',
        file: { driver: 'file', filename: file },
        backing: null,
        'detect-zeroes': 'on',
      });
    const actions = backups.flatMap(({ slot, scope, actions = [] }): Action[] => {
      const [device, target] = [slotIds(slot).backend, `${prefix}${slot}`];
      const data = { 'job-id': target, device, target, 'auto-dismiss': false, ...scope };
      return [...actions, { type: 'blockdev-backup', data }];
    });
    await atInstant(async () => void (await qemu.execute('transaction', { actions })));
    const jobs = await awaitJobs(machine, signal);
    const error = jobs.length < backups.length ? 'a job vanished' : jobs.find((job) => job.error)?.error;
    if (error) throw new ShoalError('INTERNAL', `Cannot copy the disk of machine ${machine.id}: ${error}`);
  } finally {
    await endJobs(machine).catch(() => undefined);
  }
};
