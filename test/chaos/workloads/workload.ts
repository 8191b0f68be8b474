/** A user of one service, who remembers what was acknowledged. The soak and the power-cut tests share them. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Rig } from '../rig.ts';

export interface Workload {
  readonly name: string;
  /** Mean pause between two steps. */
  readonly pauseMs: number;
  /** Runs under faults. Resolves with the number of operations that were acknowledged. An error is a violation. */
  step(): Promise<number>;
  /** After the faults, before health must be green. */
  settle?(): Promise<void>;
  /** On the healed cluster. Throws, or reports to the rig, what was acknowledged and is not there. */
  verify(): Promise<void>;
  /** Deletes what the steps have created. */
  clear?(): Promise<void>;
}

/** `progress` gives up after five minutes, so it cuts a workload's longer pause to this. */
const awaitedPauseMsMax = 12_000;

export const startWorkloads = ({ api, chance, check }: Rig, workloads: readonly Workload[]) => {
  const stopping = new AbortController();
  const { signal } = stopping;
  const acknowledged = new Map(workloads.map(({ name }) => [name, 0]));
  const awaited = new Set<string>();
  const pause = async (name: string, totalMs: number): Promise<void> => {
    for (let leftMs = totalMs; leftMs > 0; leftMs -= awaitedPauseMsMax) {
      await sleep(Math.min(leftMs, awaitedPauseMsMax), undefined, { signal }).catch(() => {});
      if (awaited.has(name)) return;
    }
  };
  const running = workloads.map(async ({ name, pauseMs, step }) => {
    const draw = chance.fork();
    while (!signal.aborted) {
      acknowledged.set(name, acknowledged.get(name) + ((await check(name, step)) ?? 0));
      await pause(name, pauseMs * draw.between(0.5, 1.5));
    }
  });
  return {
    acknowledged,
    /** Resolves when each has had more acknowledged. The second step cannot have begun before this call. */
    async progress(): Promise<void> {
      await Promise.all(
        workloads.map(async ({ name }) => {
          awaited.add(name);
          for (let steps = 0; steps < 2; steps++) {
            const before = acknowledged.get(name);
            await api.waitFor(`${name} are acknowledged`, () => acknowledged.get(name) > before);
          }
          awaited.delete(name);
        }),
      );
    },
    async stop(): Promise<void> {
      stopping.abort();
      await Promise.all(running);
    },
    /** In turn: the guests' check reboots them, and the load balancer's needs them. */
    async each(phase: 'settle' | 'verify' | 'clear'): Promise<void> {
      for (const workload of workloads) await check(workload.name, async () => workload[phase]?.());
    },
  };
};
