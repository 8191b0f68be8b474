import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { hasFailed, runBatch } from './batch.ts';

const folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-runner-'));
test.after.always(() => folder.remove());
let count = 0;
const fileOf = (source) => {
  const file = join(folder.path, `${count++}.test.mjs`);
  writeFileSync(file, `import test from 'ava'; import { execSync } from 'node:child_process'; ${source}`);
  return file;
};
const run = (sources, options) => Array.fromAsync(runBatch(sources.map(fileOf), options));
const passing = `test('passes', (t) => t.pass());`;
const logging = (value) => `test('logs', (t) => { t.log(String(${value})); t.pass(); });`;
const logOf = ({ tests }) => tests[0].logs[0];

test('every way to fail is reported for its file, and the next file still runs', async (t) => {
  const failures = [
    [`test('a', (t) => t.is(1, 2))`, /Difference/],
    [`test('a', () => {})`, /without running any assertions/],
    [`test('a', () => new Promise(() => {}))`, /never resolved/],
    [`${passing} test.after(() => { throw new Error('in a hook'); })`, /in a hook/],
    [`${passing} setTimeout(() => { throw new Error('thrown late'); }, 50)`, /thrown late/],
    [`${passing} setTimeout(() => Promise.reject(new Error('rejected late')), 50)`, /rejected late/],
    [`test('a', () => process.exit(0))`, /ended early/],
    [`${passing} test.serial.only('a', (t) => t.pass())`, /left out/],
    ['', /declares no test/],
  ];
  const results = await run([...failures.map(([source]) => source), passing]);
  t.deepEqual(results.map(hasFailed), [...failures.map(() => true), false]);
  for (const [at, [, message]] of failures.entries()) t.regex(JSON.stringify(results[at].tests), message);
});

test('a file that hangs is killed', async (t) => {
  const [{ tests }] = await run([`test('a', () => { for (;;); })`], { silenceMsMax: 100 });
  t.like(tests, [{ title: 'No result for 0.1 s', outcome: 'failed' }]);
});

test('an interrupted file keeps its failure, and its clean-up runs', async (t) => {
  const stopping = new AbortController();
  const cleaned = join(folder.path, 'cleaned');
  const source = `import { afterExit } from '${import.meta.resolve('../agents/processes.ts')}';
    afterExit('touch "$1"', '${cleaned}');
    test('fails', (t) => t.fail()); test('waits', () => new Promise(() => setInterval(() => {}, 1e6)))`;
  const results = await run([source], { signal: stopping.signal, onTest: () => stopping.abort() });
  t.like(results[0].tests[0], { title: 'fails', outcome: 'failed' });
  await until('it has cleaned up', () => existsSync(cleaned));
});

test('files share a process but no hooks or variables, and a skip is no pass', async (t) => {
  const [first, second, third] = await run([
    `process.env.LEFT = 1; test.beforeEach((t) => { t.context.left = 1; }); ${logging('process.pid')}`,
    logging('process.env.LEFT ?? t.context.left ?? process.pid'),
    `test.serial.skip('a', (t) => t.pass())`,
  ]);
  t.is(logOf(second), logOf(first));
  t.deepEqual(third.tests, [{ title: 'a', outcome: 'skipped' }]);
});

test("a file's randomness follows from the seed, whatever ran before it", async (t) => {
  const [other, file] = [1, 2].map(() => fileOf(logging('[Math.random(), crypto.randomUUID()]')));
  const drawn = async (files, seed) => logOf((await Array.fromAsync(runBatch(files, { seed }))).at(-1));
  const alone = await drawn([file], 'a');
  t.is(await drawn([other, file], 'a'), alone);
  t.not(await drawn([file], 'b'), alone);
});

skipIf(test, lacking('tini'))('a daemon that a file leaves behind is killed', async (t) => {
  const [result] = await run([logging(`execSync('setsid sleep 1000 >&- 2>&- & echo $!')`)]);
  const stat = `/proc/${Number(logOf(result))}/stat`;
  t.regex(stat, /\d/);
  await until('the daemon has ended', () =>
    readFile(stat, 'utf8').then(
      (text) => text.includes(') Z'),
      () => true,
    ),
  );
});
