/** The feature matrix of the manual, from the results that `npm run hypervisors -- --save` has stored. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { driverNames, kinds } from '../../agent/hypervisor/kinds.ts';
import { type Outcome, summaryOf, type TestResult } from './tap.ts';

export interface DriverResult {
  /** What the suite ran against, as a sentence. */
  readonly against: string;
  readonly date: string;
  readonly tests: readonly TestResult[];
}

export const resultsFile = join(import.meta.dirname, 'results.json');
export const savedResults = (): Record<string, DriverResult> => JSON.parse(readFileSync(resultsFile, 'utf8'));

const features = [
  ...['create', 'start', 'stop', 'reboot', 'delete', 'state', 'capacity', 'key and user data', 'networking'],
  ...['agent restart', 'pause', 'console log', 'serial console', 'VNC console', 'snapshot', 'suspend'],
  ...['hot-plug', 'diagnostics'],
];

/** The first outcome that any test of a feature has decides its cell. */
const cells: Readonly<Record<Outcome, string>> = {
  failed: '**failed**',
  passed: 'yes',
  absent: 'no',
  unseen: 'untested',
};

const cellOf = (name: string, feature: string, result: DriverResult | undefined): string => {
  const tests = result?.tests.filter(({ title }) => title.startsWith(`${name}: ${feature}:`)) ?? [];
  return (
    Object.entries(cells).find(([key]) => tests.some(({ outcome }) => outcome === key))?.[1] ?? 'untested'
  );
};

const table = (head: readonly string[], rows: readonly (readonly string[])[]): string =>
  [
    `| ${head.join(' | ')} |`,
    `|${'---|'.repeat(head.length)}`,
    ...rows.map((row) => `| ${row.join(' | ')} |`),
  ].join('\n');

export const featureMatrix = (): string => {
  const results = savedResults();
  const runs = driverNames.map((name) => {
    const { against = 'No run of the suite is recorded.', date = '', tests = [] } = results[name] ?? {};
    return [kinds[name].title, against, summaryOf(tests), date];
  });
  const rows = features.map((feature) => [
    feature,
    ...driverNames.map((name) => cellOf(name, feature, results[name])),
  ]);
  return `# Hypervisor feature matrix

\`npm run hypervisors -- --save\` generates this page from the results of the
[driver suite](../operate/hypervisors.md#verify-a-driver).

## What each driver ran against

${table(['Driver', 'Ran against', 'Tests', 'Date'], runs)}

The suite uses KVM wherever it works. KVM is untested unless QEMU's row names it.

## Features

A cell holds only for what the driver ran against. **yes**: its tests passed. **no**: the driver does not offer it, and
the API refuses it. **untested**: that set-up cannot show it. The last two count as skipped above.

${table(['Feature', ...driverNames.map((name) => kinds[name].title)], rows)}

Volumes, replicated disks, failover, migration, resize, rescue and shelving need QEMU, and have their own tests.
`;
};
