/** Sharing the event loop between the disks of a process. Work that meets only the page cache never waits by itself. */

/** Undefined while the caller's share of this turn of the event loop lasts. Otherwise it resolves when the others have had theirs. */
export type TakeTurns = () => Promise<void> | undefined;

/** For simulated time, which work does not use up. */
export const withoutTurns: TakeTurns = () => undefined;

export const openTurns = (shareMs: number): TakeTurns => {
  let nextTurn: Promise<void> | undefined;
  let endMs = 0;
  const begin = (): Promise<void> => {
    endMs = performance.now() + shareMs;
    return new Promise((resolve) =>
      setImmediate(() => {
        nextTurn = undefined;
        resolve();
      }),
    );
  };
  return () => {
    nextTurn ??= begin();
    return performance.now() > endMs ? nextTurn : undefined;
  };
};
