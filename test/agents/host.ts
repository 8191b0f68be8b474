/** A host whose agent is a child of the test, for what `shoal dev` cannot do (docs/develop/gate.md#rigs-with-real-agents). */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { diskProcessIds, signalProcess } from '../../agent/disk/process/run-directory.ts';
import { openKernel } from '../../agent/fabric/kernel.ts';
import { openGuard } from '../../agent/hypervisor/guard.ts';
import { agentEnv, agentFlags } from '../../cli/agent-program.ts';
import { takePorts } from '../ports.ts';
import { until } from '../until.ts';
import { connectCalls } from './calls.ts';
import { openClock } from './clock.ts';
import { type FileSystem, openLoopDisk } from './loop-disk.ts';
import { markProcesses, textOf } from './processes.ts';

const run = promisify(execFile);
const stopMsMax = 15_000;

/** The source tree of this checkout. */
export const current = resolve(import.meta.dirname, '../..');

/** What is cached for a temporary tree is deleted with it. */
const envOf = (tree: string) => ({
  ...agentEnv(),
  ...(tree !== current && { XDG_CACHE_HOME: join(tree, '.cache') }),
});

export interface Place {
  readonly address: string;
  readonly port: number;
  /** Before the program's own words: where it runs. */
  readonly prefix: readonly string[];
}

export interface HostSettings {
  readonly index: number;
  readonly directory: string;
  readonly place: Place;
  readonly capacityBytes?: number;
  /** Its data lies on a file system of its own of this size, so that it can be full. */
  readonly diskBytes?: number;
  /** Puts that file system on a faulty drive, where `cutPower` loses what was not synced. Default: in memory. */
  readonly fileSystem?: FileSystem;
  /** It has a wall clock of its own. */
  readonly hasClock?: boolean;
  /** Default: `rehearsal`, and a zone of its own. */
  readonly profile?: string;
  readonly zone?: string;
  /** How long `init` and `join` may take. Default 60 s. */
  readonly commandMs?: number;
  /** A file that runs instead of the agent. It gets the data directory as its argument, and calls `serveCalls`. */
  readonly program?: string;
}

export type AgentHost = Awaited<ReturnType<typeof makeHost>>;

/** `ended` hears of an exit that nobody asked for. */
export const makeHost = async (settings: HostSettings, ended = (_host, _how: string): void => {}) => {
  const { index, place, diskBytes, capacityBytes, program, profile = 'rehearsal', zone } = settings;
  const name = `host-${index}`;
  const home = join(settings.directory, name);
  const [dataDir, filler, logFile] = [join(home, 'data'), join(home, 'filler'), `${home}.log`];
  const apiUrl = `http://${place.address}:${place.port}`;
  mkdirSync(home, { recursive: true, mode: 0o700 });
  const disk = settings.fileSystem && (await openLoopDisk(home, settings.fileSystem, diskBytes));
  if (diskBytes !== undefined && !disk)
    await run('mount', ['-t', 'tmpfs', '-o', `size=${diskBytes},mode=0700`, `shoal-test-${index}`, home]);
  // On a loop disk, creating it durably is a part of what is tested.
  if (!disk) mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  const processes = markProcesses();
  // A guest that outlives an interrupted test would hold the loop device.
  const cancelKill = disk && processes.killAfterExit();
  const clock = settings.hasClock ? openClock(`${home}.clock`) : undefined;
  const prefix = [...processes.prefix, ...place.prefix, ...(clock?.prefix ?? [])];
  let canStart = true;
  let child: ChildProcess | undefined;
  let calls: ReturnType<typeof connectCalls> | undefined;
  let [isPaused, isEndAsked, isPowered] = [false, false, false];
  let [isDiskHung, isDiskFailing] = [false, false];

  /** With the CLI's flags, the agent's memory bounds are tested too, and an old release starts in half the time. */
  const node = (...words: string[]): [string, string[]] => {
    const [first, ...rest] = [...prefix, process.execPath, ...agentFlags];
    return [first, [...rest, ...words]];
  };
  const main = (tree: string, ...words: string[]) =>
    node(join(tree, 'agent/main.ts'), ...words, '--data', dataDir);
  const command = (tree: string, ...words: string[]) =>
    run(...main(tree, ...words), {
      env: envOf(tree),
      timeout: settings.commandMs ?? 60_000,
      killSignal: 'SIGKILL',
    });
  const stored = (file: string) => JSON.parse(readFileSync(join(dataDir, file), 'utf8'));
  const isReady = async (): Promise<boolean> => {
    if (!child) throw new Error(`${name} has ended: ${host.log().slice(-2_000)}`);
    return fetch(`${apiUrl}/cluster/v1/ping`, { signal: AbortSignal.timeout(5_000) })
      .then(async (answer) => (await answer.json()).ready)
      .catch(() => false)
      .then((ready) => ready || sleep(100, false));
  };

  /** Leaves the data directory as the cut has left it, which `halt` would not. */
  const cutDisk = async (): Promise<void> => {
    host.freeze();
    await disk.cutPower(async () => void (await Promise.all([host.kill(), processes.kill()])));
    [isDiskHung, isDiskFailing] = [false, false];
    // A reboot empties /run.
    rmSync(openKernel(dataDir).folderOf(''), { recursive: true, force: true });
    await openGuard({}, join(dataDir, 'machines')).setPermits({ term: 0, untilMs: 0, machines: {} });
    canStart = true;
  };
  const killAndHalt = async (): Promise<void> => {
    const killed = host.kill();
    host.signalDiskProcesses('SIGKILL');
    await killed;
    if (isPowered) await command(current, 'halt', '--kill');
    isPowered = false;
  };

  const host = {
    ...{ index, name, dataDir, logFile, apiUrl, hasOwnDisk: diskBytes !== undefined },
    /** The source tree that it starts from by default. */
    release: current,
    clock,
    processIds: processes.list,
    programs: (): string[] => processes.list().map((pid) => textOf(`/proc/${pid}/comm`).trim()),
    get hostId(): string {
      return stored('config.json').hostId;
    },
    get pid() {
      return child?.pid;
    },
    get isUp() {
      return child !== undefined;
    },
    get isPaused() {
      return isPaused;
    },
    /** Then a synchronous read of its files would hang the test. */
    get isDiskHung() {
      return isDiskHung;
    },
    format: (): number => stored('cluster.json').format ?? 1,
    log: () => readFileSync(logFile, { encoding: 'utf8', flag: 'a+' }),
    /** `init` or `join`, by the release in `tree`. Throws with the command's message. */
    enter: (tree: string, ...words: string[]) =>
      command(
        ...[tree, ...words, '--host-name', name, '--address', place.address, '--port', String(place.port)],
        ...['--profile', profile, ...(zone ? ['--zone', zone] : [])],
        ...(capacityBytes ? ['--capacity', String(capacityBytes)] : []),
      ),
    /** Starts the agent unless it runs, and does not wait for it. */
    launch(tree = host.release): void {
      if (child || !canStart) return;
      const log = openSync(logFile, 'a');
      child = spawn(...(program ? node(program, dataDir) : main(tree, 'run')), {
        stdio: program ? ['ignore', 'inherit', 'inherit', 'ipc'] : ['ignore', log, log],
        // In a session of its own, as under systemd. The scheduler shares a busy machine out by session.
        detached: Boolean(disk),
        env: envOf(tree),
      });
      closeSync(log);
      [isEndAsked, isPowered] = [false, true];
      if (program) calls = connectCalls(child);
      child.once('exit', (code, signal) => {
        [child, isPaused] = [undefined, false];
        // The store is a mapped file, so this is how the kernel reports a page that it cannot read.
        if (signal === 'SIGBUS' && isDiskFailing) return;
        if (!isEndAsked) ended(host, signal ?? `status ${code}`);
      });
    },
    /** Resolves when the agent is ready. */
    async start(tree = host.release): Promise<void> {
      host.launch(tree);
      await (calls ?? until(`${name} is ready`, isReady));
    },
    /** Of a `program`. */
    call: async (method: string, ...args: unknown[]) => (await calls)(method, ...args),
    signal: (signal: NodeJS.Signals): void => void child?.kill(signal),
    /** Ends the agent alone. Its guests and its other detached processes run on. */
    async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
      if (!child) return;
      isEndAsked = true;
      host.signal(signal);
      if (isPaused) host.resume();
      const timer = setTimeout(host.signal, stopMsMax, 'SIGKILL');
      await once(child, 'exit');
      clearTimeout(timer);
    },
    kill: () => host.stop('SIGKILL'),
    /** Stops all its processes, as the first step of a power cut on a loop disk. */
    freeze(): void {
      [isEndAsked, canStart] = [true, false];
      processes.signal('SIGSTOP');
    },
    /** Ends the agent and every process that it has left. A loop disk also loses what was not synced. */
    cutPower: disk ? cutDisk : killAndHalt,
    /** Of a host on a loop disk, as is `hangDisk`. */
    async setDisk(state: 'well' | 'slow' | 'failing'): Promise<void> {
      isDiskFailing = state === 'failing';
      await disk.set(state);
      isDiskHung = false;
    },
    hangDisk(msMax: number, flushes?: number): Promise<void> {
      isDiskHung = true;
      return disk.hang(msMax, flushes);
    },
    /** Writes its own file system back, and no other. */
    syncDisk: () => run('sync', ['--file-system', home]),
    halt: () => command(current, 'halt'),
    zone,
    diskProcessIds: () => diskProcessIds(dataDir),
    signalDiskProcesses(signal: NodeJS.Signals): void {
      for (const pid of host.diskProcessIds()) signalProcess(pid, signal);
    },
    /** Stalls the agent and its disk processes. */
    pause(): void {
      isPaused = child !== undefined;
      host.signal('SIGSTOP');
      if (isPaused) host.signalDiskProcesses('SIGSTOP');
    },
    resume(): void {
      isPaused = false;
      host.signalDiskProcesses('SIGCONT');
      host.signal('SIGCONT');
    },
    /** Takes all but so much of its own disk. */
    leaveFree(bytes: number) {
      const { bavail, bsize } = statfsSync(home);
      return run('fallocate', ['-l', String(Math.max(1, bavail * bsize - bytes)), filler]);
    },
    fillDisk(): void {
      if (!host.hasOwnDisk) return;
      const { bavail, bsize } = statfsSync(home);
      // fallocate takes nothing if the agent has written meanwhile, so it leaves the last part to cat.
      const most = String(Math.max(1, bavail * bsize - 2 ** 26));
      const script = 'exec 3>> "$1"; fallocate -l "$0" /dev/fd/3; cat /dev/zero >&3';
      execFile('sh', ['-c', script, most, filler], () => {});
    },
    freeDisk: () => rmSync(filler, { force: true }),
    /** Cuts the power and unmounts its own disk. */
    async close(): Promise<void> {
      await disk?.set('well');
      if (canStart) host.freeDisk();
      canStart = false;
      await killAndHalt().finally(async () => {
        if (disk) await processes.kill().then(cancelKill).then(disk.unmount);
        else if (host.hasOwnDisk && existsSync(home)) await run('umount', [home]).catch(() => {});
      });
    },
  };
  return host;
};

/** Hosts on loopback that are in no cluster yet, in a new folder under `parent`. Disposing of them removes it. */
export const openHosts = async (count: number, settings: Partial<HostSettings> = {}, parent = tmpdir()) => {
  const directory = await mkdtemp(join(parent, 'shoal-hosts-'));
  const hosts: AgentHost[] = [];
  while (hosts.length < count) {
    const place = { address: '127.0.0.1', port: await takePorts(10), prefix: [] };
    hosts.push(await makeHost({ ...settings, index: hosts.length + 1, directory, place }));
  }
  const close = async (): Promise<void> => {
    await Promise.all(hosts.map((host) => host.close()));
    await rm(directory, { recursive: true, force: true });
  };
  return { hosts, directory, close, [Symbol.asyncDispose]: close };
};
