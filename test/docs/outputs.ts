/**
 * Compares what the manual's commands print with what its pages show. The scripts of a page mark the output of each
 * command that is shown, so any shell can run them. A run keeps that output, and record.ts writes it into the page.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { until } from '../until.ts';
import { checkout, readPage } from './blocks.ts';
import { keptRuns } from './record.ts';
import { faultsOf, type Printed, scriptsOf, takeOutputs } from './scripts.ts';

type Shell = (commands: string) => Promise<string>;

const settleMs = 30_000;

/** The test fails at its end if the page shows something else, or shows a command as recorded by it that has not run. */
export const openPage = (t: ExecutionContext, page: string) => {
  const testFile = relative(checkout, fileURLToPath(test.meta.file));
  const markdown = readPage(page);
  const scripts = scriptsOf(markdown);
  const printed: Printed[] = [];
  t.teardown(() => {
    if (printed.length > 0) {
      mkdirSync(keptRuns, { recursive: true });
      const kept = join(keptRuns, `${basename(testFile)}-${page.replaceAll('/', '-')}.json`);
      writeFileSync(kept, JSON.stringify({ testFile, page, printed }, null, 2));
    }
    const faults = t.passed ? faultsOf(markdown, testFile, printed) : [];
    if (faults.length > 0)
      throw new Error(`${page}: ${faults.join('\n')}\nIf that is right, run "npm run docs:record".`);
  });

  const watch =
    (sh: Shell): Shell =>
    async (commands) =>
      takeOutputs(await sh(commands), printed);
  const sections = new Map(
    [...Map.groupBy(scripts, ({ heading }) => heading)].map(([heading, own]) => [
      heading,
      own.map(({ commands }) => commands).join(''),
    ]),
  );
  return {
    /** The commands of each shell block, and of each output block that follows none. */
    blocks: scripts.map(({ commands }) => commands),
    /** The same by heading. */
    sections,
    /** The shell for these commands. It must resolve with their standard output, which gets the shown commands' errors too. */
    watch,
    /** Repeats `run`, which must only look at the cluster, until the section's output fits, for at most half a minute. */
    async settle(heading: string, run: () => Promise<string>): Promise<string> {
      const endMs = performance.now() + settleMs;
      let output = '';
      await until(`the output under "${heading}"`, { everyMs: 5_000 }, async () => {
        output = await run();
        return performance.now() > endMs || faultsOf(markdown, testFile, printed, heading).length === 0;
      });
      return output;
    },
  };
};
