/**
 * Runs a tool on untrusted input: under a throwaway user id, without a network, and with limits on time, memory and
 * file size. The tool inherits a folder as its working directory and can open only the files in it that were named.
 * An agent that is not root cannot switch users, and applies the limits alone.
 */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { chmod, chown } from 'node:fs/promises';
import { join } from 'node:path';
import { PassThrough, type Readable } from 'node:stream';
import { KiB } from '../../proto/units.ts';
import { canRunWith, enterCleanly, probeUidRange, runAs, type UidRange } from './unprivileged.ts';

export interface Confinement {
  /** Private to this run, inside a directory that only the agent can list. */
  readonly folder: string;
  /** Existing files in the folder that the tool may read and write. */
  readonly files: readonly string[];
  readonly timeoutMs: number;
  /** Of address space. */
  readonly memoryBytes: number;
  /** No file can grow beyond this. */
  readonly fileBytes: number;
  /** Groups that it keeps, for a device such as /dev/kvm. */
  readonly groups?: readonly number[];
  /** Its standard input. Default: empty. */
  readonly input?: Readable;
  readonly signal?: AbortSignal;
}

export interface Ended<Output> {
  /** `time` and `size` name the limit that the tool hit. Otherwise its exit status, or the signal that killed it. */
  readonly status: number | NodeJS.Signals | 'time' | 'size';
  readonly output: Output;
  /** The last part, trimmed. */
  readonly stderr: string;
}

const stderrCharsMax = KiB;
const isolate = ['unshare', '--net', '--ipc'];

/** If the host runs out of memory, the tool is killed first. */
const oomScore = 1000;

let probed: Promise<readonly [UidRange | undefined, boolean]> | undefined;

const dropPrivileges = async ({ folder, files, groups }: Confinement): Promise<string[]> => {
  if (process.getuid?.() !== 0) return ['setpriv', '--no-new-privs'];
  probed ??= Promise.all([probeUidRange(), canRunWith(isolate)]);
  const [uids, canIsolate] = await probed;
  const prefix = canIsolate ? isolate : [];
  // A user namespace that maps root alone.
  if (!uids) return [...prefix, 'setpriv', '--no-new-privs', '--inh-caps=-all', '--bounding-set=-all'];
  const uid = randomInt(uids.first, uids.last + 1);
  await chmod(folder, 0o711);
  for (const name of files) await chown(join(folder, name), uid, uid);
  return [...prefix, ...runAs(uid, groups)];
};

/** `consume` reads the tool's standard output. If it throws, or the signal aborts, the tool is killed and that error comes out. */
export const runConfined = async <Output>(
  command: readonly string[],
  confinement: Confinement,
  consume: (stdout: AsyncIterable<Uint8Array>) => Promise<Output>,
): Promise<Ended<Output>> => {
  const { folder, timeoutMs, memoryBytes, fileBytes, signal } = confinement;
  const chain = [
    ...['prlimit', `--as=${memoryBytes}`, `--fsize=${fileBytes}`, '--core=0'],
    ...(await dropPrivileges(confinement)),
    ...['--pdeathsig=KILL', ...command],
  ];
  signal?.throwIfAborted();
  const child = spawn('env', [...enterCleanly(oomScore), ...chain], {
    cwd: folder,
    // By default, glibc reserves 64 MiB of address space for each thread.
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C.UTF-8', MALLOC_ARENA_MAX: '1' },
    stdio: 'pipe',
  });
  // The tool may end before it has read everything.
  child.stdin.on('error', () => {});
  if (confinement.input) confinement.input.pipe(child.stdin);
  else child.stdin.end();
  // When a child exits, Node discards the output that nobody has begun to read.
  const stdout = child.stdout.pipe(new PassThrough());
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (piece: string) => {
    stderr = (stderr + piece).slice(-stderrCharsMax);
  });
  child.on('error', (error) => {
    stderr = error.message;
  });
  const closed = new Promise<Ended<Output>['status']>((resolve) =>
    child.on('close', (code, killer) => resolve(killer === 'SIGXFSZ' ? 'size' : (killer ?? code ?? 1))),
  );
  const kill = (): void => void child.kill('SIGKILL');
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    kill();
  }, timeoutMs);
  signal?.addEventListener('abort', kill);
  try {
    const output = await consume(stdout);
    const status = await closed;
    signal?.throwIfAborted();
    return { status: isLate ? 'time' : status, output, stderr: stderr.trim() };
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', kill);
    kill();
    child.stdout.destroy();
    await closed;
  }
};
