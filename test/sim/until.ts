/** The one way to wait for a state inside a simulated world. Elsewhere, that is `test/until.ts`. */
import { secondMs } from '../../proto/units.ts';
import type { World } from './world.ts';

export const sleepIn = (world: World, delayMs: number): Promise<void> =>
  new Promise((resolve) =>
    world.after(delayMs, () => {
      world.wake();
      resolve();
    }),
  );

interface Waiting {
  readonly withinMs: number;
  /** Default: the pauses grow to 5 s. */
  readonly everyMs?: number;
  /** The time does not count before this moment, which may move. */
  readonly notBeforeMs?: () => number;
}

/** Resolves with the first truthy result. `look` can pass what it has seen to `saw`, for the failure. */
export const untilIn = async (world: World, failure: string, look, waiting: Waiting) => {
  const { withinMs, everyMs, notBeforeMs = () => 0 } = waiting;
  const sinceMs = world.nowMs();
  let seen = '';
  const saw = (value): void => {
    seen = typeof value === 'string' ? value : JSON.stringify(value);
  };
  for (let pauseMs = 300; ; pauseMs = Math.min(1.5 * pauseMs, 5 * secondMs)) {
    const result = await look(saw);
    if (result) return result;
    if (world.nowMs() - Math.max(sinceMs, notBeforeMs()) > withinMs) throw new Error(`${failure}. ${seen}`);
    await sleepIn(world, everyMs ?? pauseMs);
  }
};
