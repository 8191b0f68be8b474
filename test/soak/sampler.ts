/** Samples all hosts at intervals and on request. `samples.jsonl` also gets each host's programs, and its rows by table. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { hourMs } from '../../proto/units.ts';
import type { Rig } from '../chaos/rig.ts';
import { gauges, overdueCounter, type Sample } from './levels.ts';
import { measureCpu, measureHost } from './measure.ts';
import type { Result } from './result.ts';

const samplesWanted = 400;
const intervalMsMin = 15_000;

export const startSampler = ({ town, history, directory, check }: Rig, result: Result, save: () => void) => {
  let before = measureCpu();
  const countOverdue = town.hosts.map(() => overdueCounter());
  let queue = Promise.resolve();
  const measure = async (phase: Sample['phase']): Promise<void> => {
    const values = [];
    const scratch = phase === 'load' ? undefined : join(directory, 'rows-copy');
    for (const [at, host] of town.hosts.entries()) {
      const { deleted, ...measured } = await measureHost(host, scratch);
      const counts = deleted && {
        deleted: deleted.length,
        overdue: countOverdue[at](deleted, history.nowMs()),
      };
      values.push({ ...measured, ...counts });
    }
    const cpu = measureCpu();
    const rateOf = (total: string): number =>
      Math.max(0, cpu[total] - before[total]) / (cpu.atMs - before.atMs);
    const sample = {
      atMs: history.nowMs(),
      phase,
      cores: rateOf('usedMs'),
      cpuPressure: rateOf('waitedMs'),
    };
    before = cpu;
    const hosts = Object.keys(gauges).map((name) => [name, values.map((each) => each[name] ?? null)]);
    result.samples.push({ ...sample, hosts: Object.fromEntries(hosts) });
    appendFileSync(join(directory, 'samples.jsonl'), `${JSON.stringify({ ...sample, values })}\n`);
    save();
  };
  const take = (phase: Sample['phase']): Promise<void> => {
    queue = queue.then(() => check('sample', () => measure(phase)));
    return queue;
  };
  const timer = setInterval(
    take,
    Math.max(intervalMsMin, (result.options.hours * hourMs) / samplesWanted),
    'load',
  );
  const stop = (): Promise<void> => {
    clearInterval(timer);
    return queue;
  };
  return { take, stop, [Symbol.asyncDispose]: stop };
};
