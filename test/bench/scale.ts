/** Whole agents in the simulator, one cluster for each size in `--hosts`: what a host sends and receives. The counts are the same on any machine. */
import { setFlagsFromString } from 'node:v8';
import { minuteMs, secondMs } from '../../proto/units.ts';
import { type Counts, loadsOf, sumOf, units } from '../sim/whole/scale/meter.ts';
import type { Phase } from '../sim/whole/scale/phases.ts';
import type { BenchOptions } from './main.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';

/** In their order. */
export const scaleCases = ['all-join', 'servers-start', 'idle', 'one-joins', 'rollout', 'zone-lost'];
const kindsShown = 6;

const printBusiest = ({ hosts, seconds }: Phase): void => {
  for (const unit of units) {
    const totalOf = (counts: Counts): number => sumOf(counts.values())[unit];
    const [busiest = []] = hosts.toSorted((a, b) => totalOf(b) - totalOf(a));
    const kinds = [...busiest].sort(([, a], [, b]) => b[unit] - a[unit]).slice(0, kindsShown);
    console.log(
      `  ${unit}/s: ${kinds.map(([kind, count]) => `${kind} ${round(count[unit] / seconds)}`).join(', ')}`,
    );
  }
};

/** A large cluster takes many minutes for a phase. */
const progressEveryMinute = () => {
  let dueMs = performance.now() + minuteMs;
  return (events: number, nowMs: number): void => {
    if (events % 1_000 > 0 || performance.now() < dueMs) return;
    dueMs += minuteMs;
    console.error(`  ${events} events, ${Math.round(nowMs / secondMs)} s of virtual time`);
  };
};

export const benchScale = async (options: BenchOptions): Promise<void> => {
  // It loads the whole agent, which the other benchmarks should not wait for.
  const { runPhases } = await import('../sim/whole/scale/phases.ts');
  // 200 agents hold gigabytes, and each 64 MiB of new buffers would otherwise start a full collection.
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  const head = ['phase', 'hosts', 'seconds', ...units.flatMap((unit) => [`${unit}/s`, 'busiest'])];
  const rows: (string | number)[][] = [];
  for (const hosts of options.hosts)
    await runPhases({
      hosts,
      phases: options.cases,
      idleMs: options.seconds * secondMs,
      settleMs: sized(minuteMs, 0),
      progress: progressEveryMinute(),
      onPhase(phase) {
        const { mean, busiest } = loadsOf(phase.hosts, phase.seconds);
        const figures = units.flatMap((unit) => [mean[unit], busiest[unit]]);
        rows.push([phase.name, hosts, ...[phase.seconds, ...figures].map(round)]);
        printTable(head, rows.slice(-1));
        printBusiest(phase);
        console.log(`  after ${Math.round(process.cpuUsage().user / 1e6)} s of CPU\n`);
      },
    });
  printTable(
    head,
    scaleCases.flatMap((name) => rows.filter(([phase]) => phase === name)),
  );
};
