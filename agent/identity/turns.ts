/** Runs a bounded number of tasks at once. Their owners take turns, so a long queue delays only its own owner. */
import { tooManyRequests } from '../http/request-shares.ts';

interface Bounds {
  readonly runningMax: number;
  readonly runningPerOwnerMax: number;
  readonly waitingPerOwnerMax: number;
}

interface Lane {
  running: number;
  readonly waiting: (() => void)[];
}

/** `owner` stands in the message. Throws RATE_LIMITED. */
export type Turns = <Value>(owner: string, work: () => Promise<Value>) => Promise<Value>;

export const openTurns = ({ runningMax, runningPerOwnerMax, waitingPerOwnerMax }: Bounds): Turns => {
  /** The owner that has waited longest since its last turn comes first. */
  const lanes = new Map<string, Lane>();
  let running = 0;

  const startNext = (): void => {
    if (running >= runningMax) return;
    for (const [owner, lane] of lanes) {
      const start = lane.running < runningPerOwnerMax && lane.waiting.shift();
      if (!start) continue;
      lane.running += 1;
      running += 1;
      lanes.delete(owner);
      lanes.set(owner, lane);
      start();
      return;
    }
  };

  return async (owner, work) => {
    const lane = lanes.get(owner) ?? { running: 0, waiting: [] };
    if (lane.waiting.length >= waitingPerOwnerMax)
      throw tooManyRequests(
        `Too many requests: ${owner} has ${waitingPerOwnerMax} waiting for a password check. Try again shortly.`,
      );
    lanes.set(owner, lane);
    await new Promise<void>((start) => {
      lane.waiting.push(start);
      startNext();
    });
    try {
      return await work();
    } finally {
      lane.running -= 1;
      running -= 1;
      if (lane.running === 0 && lane.waiting.length === 0) lanes.delete(owner);
      startNext();
    }
  };
};
