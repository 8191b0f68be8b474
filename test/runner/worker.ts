/**
 * Runs test files one after another in this process, so that they share their imports and compiled code. Each file gets
 * its own instance of ava's runner. ava has no public API for that, so this file alone imports its internal modules.
 * A file has ended when nothing keeps the event loop alive. The process ends after the first file that fails.
 */
import { once } from 'node:events';
import { registerHooks } from 'node:module';
import { resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { setTest } from './ava.ts';
import { killDescendants, treeCpuSeconds } from './process-tree.ts';
import { seedRandomness } from './seed.ts';

/** How long a file's timers, sockets and children may outlive its last test. */
const drainMsMax = 120_000;

const { files, seed, hasReaper, ...avaOptions } = JSON.parse(process.argv.pop());
const root = hasReaper ? process.ppid : process.pid;
const send = (message) => new Promise((sent) => process.send(message, sent));
process.on('exit', () => killDescendants(root));
process.on('disconnect', () => process.exit(1));
process.channel.unref();

const avaModule = (path: string) => import(new URL(`../lib/${path}`, import.meta.resolve('ava')).href);
(await avaModule('worker/options.js')).set(avaOptions);
const { default: Runner } = await avaModule('runner.js');
const avaStandIn = { url: import.meta.resolve('./ava.ts'), shortCircuit: true };
registerHooks({ resolve: (name, context, next) => (name === 'ava' ? avaStandIn : next(name, context)) });

const unhandled = new Map();
process.on('unhandledRejection', (reason, promise) => unhandled.set(promise, reason));
process.on('rejectionHandled', (promise) => unhandled.delete(promise));

const describe = ({ type, message, formattedDetails, stack, originalError }): string =>
  type === 'ava'
    ? [message, ...formattedDetails.flatMap(({ label, formatted }) => [label, formatted]), stack].join('\n')
    : inspect(originalError);

let hasFailed = false;
const report = (event): void => {
  hasFailed ||= event.err !== undefined;
  send({ ...event, err: event.err && describe(event.err) });
};
const fail = (title: string, originalError: unknown): void =>
  report({ type: 'file-failed', title, err: { originalError } });

const runFile = async (file: string): Promise<void> => {
  const runner = new Runner({ ...avaOptions, file: resolve(file), projectDir: process.cwd() });
  runner.on('stateChange', ({ data }) => report(data));
  const finished = runner.once(['finish', 'error']);
  setTest(runner.chain);
  await import(pathToFileURL(file).href);
  const { serial, concurrent } = runner.tasks;
  if (serial.length + concurrent.length === 0) throw new Error('It declares no test');
  const { data: error } = await finished;
  if (error) throw error;
  if (runner.runOnlyExclusive) fail('Tests were left out', 'Remove `.only`, and select tests with --match');
  await setImmediate();
  if (hasFailed) return;
  await once(process, 'beforeExit', { signal: AbortSignal.timeout(drainMsMax) }).catch(() =>
    fail('The file left work running', process.getActiveResourcesInfo()),
  );
  await setImmediate();
};

const crashed = new Promise((_, reject) => process.on('uncaughtException', reject));
const environment = { ...process.env };
let cpuBefore = 0;

for (const file of files) {
  if (seed !== undefined) seedRandomness(`${seed} ${file}`);
  await Promise.race([runFile(file), crashed]).catch((error) => fail('Uncaught exception', error));
  for (const reason of unhandled.values()) fail('Unhandled rejection', reason);
  if (process.exitCode) fail('The file set an exit status', process.exitCode);
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);

  const cpu = treeCpuSeconds(root);
  await send({ type: 'file-ended', cpuSeconds: cpu - cpuBefore });
  cpuBefore = cpu;
  if (hasFailed) break;
}
process.exit(0);
