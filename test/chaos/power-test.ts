/** Declares a test in which three hosts on ext4 and XFS go once through a list of faults. */
import test from 'ava';
import { MiB, minuteMs } from '../../proto/units.ts';
import { loopDisksMissing } from '../agents/loop-disk.ts';
import { lacking, skipIf } from '../skip.ts';
import { namespacesMissing } from './network.ts';
import { type ChaosOptions, runChaos } from './run.ts';

const missing = (await namespacesMissing()) || loopDisksMissing() || lacking('qemu-system-x86', 'qemu-utils');
export const powerTest = (obstacle?: string | false) => skipIf(test.serial, missing || obstacle);

const work = { workers: 2, pauseMs: 120, bytesMax: 600 * MiB, policy: 'ec-2-1' };
/** Fewer objects, for a test of another workload. Each cut still waits for new ones. */
export const lightWork = { ...work, pauseMs: 300 };

export const runCuts = (t, faults: string[], options: Partial<ChaosOptions>) => {
  t.timeout(20 * minuteMs);
  return runChaos({
    hosts: 3,
    seed: 51_203,
    seconds: 0,
    fileSystems: ['ext4', 'xfs'],
    work,
    nemesis: { plan: 'power', faults, holdMs: [500, 2_000], restMs: [0, 2_000] },
    say: (line) => t.log(line),
    ...options,
  });
};

export const survivesCuts = async (t, faults: string[], options: Partial<ChaosOptions>): Promise<void> => {
  const report = await runCuts(t, faults, options);
  t.log('Acknowledged:', Object.fromEntries(report.acknowledged));
  t.deepEqual(report.violations, [], `see ${report.directory}`);
  t.deepEqual(new Set(report.faults.keys()), new Set(faults));
};
