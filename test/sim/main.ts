/**
 * `npm run sim -- --seeds 200 [--from 1] [--scenario NAME|all] [--threads N]`
 *
 * One line a failure, with what replays it and the hash of its trace; a summary at the end. Exit status 1 when a promise
 * was broken or a run did not end. Progress goes to standard error. To look into a failure:
 *
 *   --timeline   what was done to the hosts and what the clients saw
 *   --shrink     cuts each failure down first (a few hundred runs), then shows the timeline of what is left
 *   --skip WHAT  leaves out operations and faults, as --shrink prints it
 *   --trace      every event
 */
import { createHash } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { hourMs, minuteMs, secondMs } from '../../proto/units.ts';
import { noHash, type Progress, runAll, type Task } from './pool.ts';
import { type Report, runSeed, type Scenario } from './scenario.ts';
import { scenarioOf, scenarios } from './scenarios.ts';
import { parseDeeds, readable, replayOf, shrink, tell } from './shrink.ts';
import type { Deeds } from './world.ts';

const usage = (problem: string): never => {
  console.error(
    `sim: ${problem}. Usage: npm run sim -- --seeds N [--from S] [--scenario NAME|all] [--threads N] [--timeline | --shrink | --trace] [--skip WHAT]`,
  );
  process.exit(2);
};

const count = (name: string, text: string, least: number): number => {
  const number = Number(text);
  return Number.isSafeInteger(number) && number >= least
    ? number
    : usage(`--${name} is ${JSON.stringify(text)}, it is a whole number from ${least} up`);
};

const { values } = (() => {
  try {
    return parseArgs({
      options: {
        seeds: { type: 'string', default: '50' },
        from: { type: 'string', default: '1' },
        scenario: { type: 'string', default: 'all' },
        trace: { type: 'boolean', default: false },
        timeline: { type: 'boolean', default: false },
        shrink: { type: 'boolean', default: false },
        skip: { type: 'string', default: '' },
        threads: { type: 'string', default: String(availableParallelism()) },
      },
    });
  } catch (thrown) {
    return usage(thrown instanceof Error ? thrown.message : String(thrown));
  }
})();

const seeds = count('seeds', values.seeds, 1);
const from = count('from', values.from, 0);
const threads = count('threads', values.threads, 1);
const chosen = values.scenario === 'all' ? scenarios : [scenarioOf(values.scenario) ?? []].flat();
if (chosen.length === 0) usage(`there is no scenario ${JSON.stringify(values.scenario)}`);

const skip = parseDeeds(values.skip) ?? usage(`--skip is ${JSON.stringify(values.skip)}`);
/** Some minutes of a cluster's runs: the last hundred rarely leave out more than a line. */
const shrinkRunsMax = 300;
const missedShownMax = 30;

const tasks = Array.from({ length: seeds }, (_, index) => from + index).flatMap((seed) =>
  chosen.map(({ name }): Task => ({ scenario: name, seed, skip })),
);

/** Where each line is wanted as it comes there is one run at a time. */
async function* tellAll(): AsyncGenerator<Report, void> {
  for (const { scenario, seed } of tasks)
    yield await runSeed(scenarioOf(scenario) as Scenario, seed, {
      skip,
      ...(values.trace && { trace: (line: string) => process.stdout.write(line) }),
      ...(values.timeline && { timeline: (line: string) => console.log(readable(line)) }),
    });
}

const printProgress = ({ ended, running }: Progress): void =>
  console.error(
    `${ended} of ${tasks.length} runs have ended; now ` +
      running
        .map(
          ({ task, events, virtualMs }) =>
            `${task.scenario} ${task.seed} (event ${events}, ${(virtualMs / secondMs).toFixed(0)} s)`,
        )
        .join(', '),
  );

const reports: Report[] = [];
const startMs = performance.now();
for await (const report of values.trace || values.timeline
  ? tellAll()
  : runAll(tasks, threads, { onProgress: printProgress })) {
  reports.push(report);
  if (!report.violation) continue;
  console.log(`FAILED ${replayOf(report, skip)}: ${readable(report.violation)} (hash ${report.hash})`);
  if (!values.shrink || report.hash === noHash) continue;
  const progress = (left: Deeds, runs: number): void =>
    console.error(
      `  after ${runs} runs without ${left.operation.size} operations and ${left.fault.size} faults`,
    );
  const small = await shrink(scenarioOf(report.scenario) as Scenario, report, {
    skip,
    runsMax: shrinkRunsMax,
    progress,
  });
  const again = await tell(scenarioOf(report.scenario) as Scenario, report.seed, small.skip, (line) =>
    console.log(`  ${line}`),
  );
  const same = again.hash === small.report.hash ? `hash ${again.hash}` : 'NOT REPLAYED';
  console.log(`SHRUNK ${replayOf(report, small.skip)}: ${readable(again.violation ?? 'nothing')} (${same})`);
}
const minutes = (performance.now() - startMs) / minuteMs;

for (const { name } of chosen) {
  const own = reports.filter((report) => report.scenario === name);
  const faults = new Map<string, number>();
  for (const report of own)
    for (const [kind, times] of report.faults) faults.set(kind, (faults.get(kind) ?? 0) + times);
  const sum = (of: (report: Report) => number): number => own.reduce((total, each) => total + of(each), 0);
  console.log(
    `${name}: ${own.length} seeds, ${sum(({ operations }) => operations)} operations, ` +
      `${(sum(({ virtualMs }) => virtualMs) / hourMs).toFixed(1)} virtual hours, ` +
      `at most ${own.reduce((most, { events }) => Math.max(most, events), 0)} events a seed; faults: ` +
      [...faults].map(([kind, times]) => `${kind} ${times}`).join(', '),
  );
  for (const [what, { possible }] of Object.entries(own.find(({ reach }) => reach)?.reach ?? {})) {
    const reached = new Set(own.flatMap(({ reach }) => reach?.[what]?.reached ?? []));
    const missed = possible.filter((each) => !reached.has(each));
    const share = (100 * (1 - missed.length / possible.length)).toFixed(1);
    const list = missed.slice(0, missedShownMax).join(', ') + (missed.length > missedShownMax ? ', ...' : '');
    console.log(`  ${what}: ${share} % of ${possible.length} reached${list && `, but not ${list}`}`);
  }
}
/** Equal for equal seeds, whatever ran beside them. */
const hashOfAll = (): string =>
  createHash('sha256')
    .update(reports.map(({ hash }) => hash).join())
    .digest('hex')
    .slice(0, 16);
const failed = reports.filter(({ violation }) => violation !== undefined).length;
console.log(
  `${failed === 0 ? 'no violation' : `${failed} VIOLATIONS`} in ${reports.length} runs (hash of all ${hashOfAll()}), ` +
    `${(seeds / minutes).toFixed(1)} seeds a minute`,
);
process.exit(failed === 0 ? 0 : 1);
