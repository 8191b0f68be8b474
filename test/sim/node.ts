/**
 * A host of the virtual world: a program that can be started, crashed and paused, a clock that runs a little fast
 * or slow, and a disk that outlives each life of the program.
 *
 * Everything that a program set going dies with its life: timers, messages to it, disk writes under way. While the
 * host is paused (SIGSTOP, a stalled hypervisor) all that waits for it is kept and comes at once when it goes on.
 */
import type { HostId } from '../../proto/ids.ts';
import { type Disk, disk, type SyncMs } from './disk.ts';
import type { Network } from './network.ts';
import type { Prng } from './prng.ts';
import type { World } from './world.ts';

/** What a program finds around it. */
export interface Host {
  readonly id: HostId;
  readonly world: World;
  readonly random: Prng;
  readonly disk: Disk;
  /** Monotonic by the host's own clock, which drifts. */
  nowMs(): number;
  /** What the host takes for the time of day, whole milliseconds; jumps. */
  wallMs(): number;
  /** By the host's own clock. Returns the cancellation. */
  after(delayMs: number, work: () => void): () => void;
  send(to: HostId, message: unknown): void;
  /** It runs the next version of the program, whose messages others may not know (skew.ts). */
  readonly isNewer: boolean;
  /** What it tells of content is not so. */
  readonly isLying: boolean;
  /** Wraps a call from outside: dropped when this life is over, kept while the host is paused. */
  guard<Args extends readonly unknown[]>(work: (...args: Args) => void): (...args: Args) => void;
  /** Starts another process on this host. It outlives the program, unless the host crashes. */
  spawn(): Sidecar;
  /** For what belongs to those processes. It is emptied when the host crashes. */
  readonly shared: Map<string, unknown>;
}

export interface Sidecar {
  readonly host: Host;
  readonly isPaused: boolean;
  /** Gets the messages that have `isForSidecars`. */
  handleMessage?: (from: HostId, message: unknown) => void;
  pause(): void;
  resume(): void;
  kill(): void;
}

export interface Program {
  handleMessage(from: HostId, message: unknown): void;
}

export interface Node<P extends Program> {
  readonly id: HostId;
  readonly disk: Disk;
  /** Undefined while it is down. */
  readonly program: P | undefined;
  readonly paused: boolean;
  start(): void;
  crash(): void;
  pause(): void;
  resume(): void;
  /** These leave the host's other processes and its disk alone. */
  crashProgram(): void;
  pauseProgram(): void;
  readonly shared: Map<string, unknown>;
  /** An operator, or a broken time server, sets the clock: so far from the right time. */
  setClock(wrongByMs: number): void;
  /** Of the program's version, as it is upgraded before others, or set back. */
  isNewer: boolean;
  /** It is in a stranger's hands, or its memory is bad. */
  isLying: boolean;
}

/** Some day, the right time at the start of a run; two hosts that disagree on time disagree by their own doing. */
export const epochMs = Date.UTC(2026, 0, 1);

export interface NodeOptions {
  /** Host seconds a true second, e.g. 1.01. */
  readonly clockRate?: number;
  readonly syncMs?: SyncMs;
}

/** One run of a process. */
const openLife = () => {
  let backlog: (() => void)[] = [];
  const life = {
    isOver: false,
    isPaused: false,
    guard:
      (work) =>
      (...args) => {
        if (life.isOver) return;
        if (life.isPaused) backlog.push(() => life.isOver || work(...args));
        else work(...args);
      },
    end() {
      life.isOver = true;
    },
    pause() {
      life.isPaused = true;
    },
    resume() {
      life.isPaused = false;
      const work = backlog;
      backlog = [];
      for (const each of work) each();
    },
  };
  return life;
};
type Life = ReturnType<typeof openLife>;

export const node = <P extends Program>(
  parts: { readonly world: World; readonly network: Network },
  id: HostId,
  boot: (host: Host) => P,
  options: NodeOptions = {},
): Node<P> => {
  const { world, network } = parts;
  const random = world.random.fork();
  const rate = options.clockRate ?? 1;
  // A time server corrects what is shown, not what the host waits by.
  const wallRate = 1 + (rate - 1) / 5;
  const files = disk(world, random.fork(), options.syncMs ?? { min: 0.5, max: 5 });
  const sidecars = new Map<Sidecar, Life>();
  const shared = new Map<string, unknown>();
  let life = openLife();
  let program: P | undefined;
  let wrongByMs = 0;
  let isNewer = false;
  let isLying = false;

  const spawn = (): Sidecar => {
    const own = openLife();
    const sidecar: Sidecar = {
      host: hostOf(own),
      get isPaused() {
        return own.isPaused;
      },
      pause: own.pause,
      resume: own.resume,
      kill() {
        own.end();
        sidecars.delete(sidecar);
      },
    };
    sidecars.set(sidecar, own);
    return sidecar;
  };
  const crashProgram = (): void => {
    life.end();
    [life, program] = [openLife(), undefined];
  };

  const hostOf = (at: Life): Host => {
    const { guard } = at;
    return {
      id,
      world,
      random,
      disk: {
        ...files,
        get full() {
          return files.full;
        },
        // What is shared between lives, the roster say, may still call the program of an old one.
        write: (name, bytes) => {
          if (!at.isOver) files.write(name, bytes);
        },
        cache: (name, bytes) => {
          if (!at.isOver) files.cache(name, bytes);
        },
        rename: (from, to) => {
          if (!at.isOver) files.rename(from, to);
        },
        sync: (done) => files.sync(guard(done)),
      },
      nowMs: () => world.nowMs() * rate,
      get isNewer() {
        return isNewer;
      },
      get isLying() {
        return isLying;
      },
      wallMs: () => Math.floor(epochMs + world.nowMs() * wallRate + wrongByMs),
      after(delayMs, work) {
        // Most timers are cancelled long before they are due, and must not keep their requests in memory.
        world.after(
          delayMs / rate,
          guard(() => work?.()),
        );
        return () => {
          work = undefined;
        };
      },
      send: (to, message) => {
        if (!at.isOver) network.send(id, to, message);
      },
      guard,
      spawn,
      shared,
    };
  };

  network.attach(id, (from, message) => {
    if (!message?.isForSidecars) life.guard(() => program?.handleMessage(from, message))();
    else for (const [sidecar, own] of sidecars) own.guard(() => sidecar.handleMessage?.(from, message))();
  });

  return {
    id,
    disk: files,
    get program() {
      return program;
    },
    get paused() {
      return life.isPaused;
    },
    start() {
      if (program) return;
      world.tell('start', id);
      program = boot(hostOf(life));
    },
    crash() {
      if (!program && shared.size === 0) return;
      world.note('crash', id);
      crashProgram();
      for (const sidecar of sidecars.keys()) sidecar.kill();
      shared.clear();
      files.crash();
    },
    crashProgram,
    shared,
    pauseProgram() {
      if (program) life.pause();
    },
    get isNewer() {
      return isNewer;
    },
    set isNewer(is) {
      isNewer = is;
    },
    get isLying() {
      return isLying;
    },
    set isLying(is) {
      isLying = is;
    },
    setClock(byMs) {
      wrongByMs = byMs;
    },
    pause() {
      if (program) life.pause();
      for (const own of sidecars.values()) own.pause();
    },
    resume() {
      for (const each of [life, ...sidecars.values()]) each.resume();
    },
  };
};
