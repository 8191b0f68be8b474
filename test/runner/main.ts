/**
 * `npm test [-- FILE...]`: sets the machine up, then runs ava with each test file in its own network namespace.
 * `*.slow.test.ts` files run only with `--full` or when named. `--full` alone also runs the suite of each hypervisor
 * driver. Other arguments go to ava.
 */
import './set-up.ts';
import { spawnSync } from 'node:child_process';
import { globSync, statfsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { markMemoryOption } from './marked-memory.ts';

const args = process.argv.splice(2);
const isQuick = !args.some((arg) => arg === '--full' || arg.includes('test/'));
const quickFiles = globSync('test/**/*.test.ts').filter((file) => !file.endsWith('.slow.test.ts'));
process.argv.push(...(isQuick ? quickFiles : []), ...args.filter((arg) => arg !== '--full'));

if (args.join() === '--full') {
  // ava gives up after a time without any result. The last file may be one long test, such as a search for a seed.
  process.argv.push('--timeout=40m');
  const [node, env] = [process.execPath, { ...process.env }];
  process.once('exit', () => {
    console.log('The suites of the hypervisor drivers:');
    const words = ['test/hypervisors/run.ts', '--skip-unavailable'];
    const { status } = spawnSync(node, words, { stdio: ['ignore', 'inherit', 'inherit'], env });
    if (status !== 0) process.exitCode ||= 1;
  });
}

/** See agent/http/check-answer.ts. */
const checkAnswersOption = `--import=data:text/javascript,${encodeURIComponent('globalThis[Symbol.for("shoal.checkAnswers")]=true')}`;

// Debian 13 keeps /tmp in memory, which is too small for the tests' clusters.
const tmpfsMagic = 0x01021994;
if (statfsSync('/tmp').type === tmpfsMagic) process.env.TMPDIR ??= '/var/tmp';

process.env.SHOAL_TEST_NODE = process.execPath;
process.env.NODE_COMPILE_CACHE = resolve('node_modules/.cache/node');
process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} ${markMemoryOption} ${checkAnswersOption}`;

// ava forks `process.execPath` once per test file and has no option to fork another program.
const isolatedNode = join(import.meta.dirname, 'isolated-node');
if (spawnSync(isolatedNode, ['--version']).status === 0) process.execPath = isolatedNode;
else console.error("Cannot create a network namespace here. The tests use this machine's network.");

await import(resolve('node_modules/.bin/ava'));
