type Mark = (memory: ArrayBufferLike) => void;

/**
 * Pools call this on memory that is new or was given back. It does nothing, except under `npm test`, which overwrites the memory
 * with a marker (`test/runner/marked-memory.ts`). Code that reads what it has not written, or has given back, then fails its tests.
 */
export const markStale: Mark =
  (globalThis as Record<symbol, Mark | undefined>)[Symbol.for('shoal.markStale')] ?? (() => {});
