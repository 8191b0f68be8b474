/** Runs a batch of test files in one worker process, in a network namespace of its own, and collects their results. */
import { spawn, spawnSync } from 'node:child_process';
import { on } from 'node:events';
import { readFileSync, statfsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { markMemoryOption } from './marked-memory.ts';
import { killDescendants } from './process-tree.ts';

export interface TestResult {
  readonly title: string;
  readonly outcome: 'passed' | 'failed' | 'skipped';
  readonly durationMs?: number;
  readonly error?: string;
  readonly logs?: readonly string[];
}

export interface FileResult {
  readonly file: string;
  readonly tests: readonly TestResult[];
  /** With the processes that the file started. */
  readonly cpuSeconds: number;
  readonly wallSeconds: number;
}

export interface BatchOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** For `seedRandomness`. */
  readonly seed?: string;
  /** Patterns of titles, as ava's `--match` takes them. */
  readonly match?: readonly string[];
  readonly serial?: boolean;
  readonly failFast?: boolean;
  /** Drops what the tests print. */
  readonly isQuiet?: boolean;
  /** A file fails after this long without any result, unless a test asked for more with `t.timeout`. */
  readonly silenceMsMax?: number;
  /** Kills the worker. The file that was running gets no result, unless one of its tests has failed. */
  readonly signal?: AbortSignal;
  readonly onTest?: (file: string, test: TestResult) => void;
}

export const hasFailed = ({ tests }: Pick<FileResult, 'tests'>): boolean =>
  tests.some(({ outcome }) => outcome === 'failed');

/** See agent/http/check-answer.ts. */
const checkAnswersOption = `--import=data:text/javascript,${encodeURIComponent('globalThis[Symbol.for("shoal.checkAnswers")]=true')}`;
/** Other workers keep the cores busy, so a worker trades memory and pauses for less CPU time. */
const heapFlags = [
  '--single-threaded-gc',
  '--min-semi-space-size=32',
  '--max-semi-space-size=32',
  '--initial-old-space-size=512',
  '--external-memory-accounted-in-global-limit',
  '--no-flush-bytecode',
];
const tmpfsMagic = 0x01021994;

const environmentOf = (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv => ({
  // Debian 13 keeps /tmp in memory, which is too small for the tests' clusters.
  ...(statfsSync('/tmp').type === tmpfsMagic && { TMPDIR: '/var/tmp' }),
  NODE_COMPILE_CACHE: resolve('node_modules/.cache/node'),
  ...env,
  SHOAL_TEST_NODE: process.execPath,
  NODE_OPTIONS: `${env.NODE_OPTIONS ?? ''} ${markMemoryOption} ${checkAnswersOption}`,
});

/** The command that starts node. It is looked for at the first use, when the set-up has installed the programs. */
let launcher: string[] | undefined;
const findLauncher = (): string[] => {
  const works = (program: string) =>
    spawnSync(program, ['--version'], { env: environmentOf(process.env) }).status === 0;
  const isolatedNode = join(import.meta.dirname, 'isolated-node');
  const node = works(isolatedNode) ? isolatedNode : process.execPath;
  if (node !== isolatedNode)
    console.error("Cannot create a network namespace here. The tests use this machine's network.");
  return works('tini') ? ['tini', '-s', '--', node] : [node];
};

const startWorker = (files: readonly string[], options: BatchOptions) => {
  const { env, seed, match, serial, failFast, isQuiet } = options;
  launcher ??= findLauncher();
  const [program, ...words] = [
    ...launcher,
    '--disable-warning=ExperimentalWarning',
    ...heapFlags,
    `--import=${import.meta.resolve('../../cli/erased.js')}`,
    `--import=${import.meta.resolve('../../cli/bundled.js')}`,
    join(import.meta.dirname, 'worker.ts'),
    JSON.stringify({ files, seed, match, serial, failFast, hasReaper: launcher[0] === 'tini' }),
  ];
  const output = isQuiet ? 'ignore' : 'inherit';
  return spawn(program, words, {
    env: environmentOf({ ...process.env, ...env }),
    stdio: ['ignore', output, output, 'ipc'],
    // Ctrl-C must reach the runner first, which then finds the whole tree.
    detached: true,
  });
};

const resultOf = ({ type, title, skip, todo, knownFailing, err, duration, logs }): TestResult | undefined => {
  if (err !== undefined) return { title, outcome: 'failed', error: err, logs };
  if (type === 'test-passed')
    return { title, outcome: knownFailing ? 'skipped' : 'passed', durationMs: duration, logs };
  return type === 'selected-test' && (skip || todo) ? { title, outcome: 'skipped' } : undefined;
};

/** Yields results up to the first file that fails. */
async function* runWorker(files: readonly string[], options: BatchOptions): AsyncGenerator<FileResult> {
  const worker = startWorker(files, options);
  const kill = (): void => {
    if (worker.exitCode !== null || worker.signalCode !== null) return;
    killDescendants(worker.pid);
    worker.kill('SIGKILL');
  };
  const left = [...files];
  const pending = new Set<string>();
  const tests: TestResult[] = [];
  let startMs = performance.now();
  const record = (test: TestResult): void => {
    pending.delete(test.title);
    tests.push(test);
    options.onTest?.(left[0], test);
  };
  const endFile = (cpuSeconds: number): FileResult => {
    const wallSeconds = (performance.now() - startMs) / 1_000;
    startMs = performance.now();
    return { file: left.shift(), tests: tests.splice(0), cpuSeconds, wallSeconds };
  };

  let silenceMs = options.silenceMsMax ?? 600_000;
  let hang: string | undefined;
  const watch = () =>
    setTimeout(() => {
      hang = `No result for ${silenceMs / 1_000} s`;
      kill();
    }, silenceMs);
  let watchdog = watch();
  options.signal?.addEventListener('abort', kill);
  try {
    for await (const [event] of on(worker, 'message', { close: ['close'] })) {
      silenceMs = Math.max(silenceMs, event.period ?? 0);
      clearTimeout(watchdog);
      watchdog = watch();
      if (event.type === 'selected-test') pending.add(event.title);
      const test = resultOf(event);
      if (test) record(test);
      if (event.type !== 'file-ended') continue;
      const result = endFile(event.cpuSeconds);
      if (hasFailed(result)) left.length = 0;
      yield result;
    }
    if (left.length === 0 || (options.signal?.aborted && !hasFailed({ tests }))) return;
    record({
      title: hang ?? `The process ended early (${worker.signalCode ?? `status ${worker.exitCode}`})`,
      outcome: 'failed',
      error: [...pending].map((title) => `Not finished: ${title}`).join('\n'),
    });
    yield endFile(0);
  } finally {
    clearTimeout(watchdog);
    options.signal?.removeEventListener('abort', kill);
    kill();
  }
}

/** A file that adds links or firewall rules first checks `notIsolated`. No file can use its namespace afterwards. */
const sharingNamespace = (files: readonly string[]): readonly string[] => {
  const last = files.findIndex((file) => readFileSync(file, 'utf8').includes('notIsolated'));
  return last < 0 ? files : files.slice(0, last + 1);
};

/** Yields each file's result, in order. After a failure, the remaining files get a new process. */
export async function* runBatch(
  files: readonly string[],
  options: BatchOptions = {},
): AsyncGenerator<FileResult> {
  for (let done = 0; done < files.length && !options.signal?.aborted;)
    for await (const result of runWorker(sharingNamespace(files.slice(done)), options)) {
      done = options.failFast && hasFailed(result) ? files.length : done + 1;
      yield result;
    }
}
