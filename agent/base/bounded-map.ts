import { LRUCache } from 'lru-cache';

/**
 * A map that drops its least recently used entries beyond a total weight. Each entry weighs 1 by default. `get` and `set`
 * count as a use; `peek` and `has` do not. The newest entry always stays, whatever it weighs.
 *
 * Two options of lru-cache are left out on purpose. `ttl` reads the real clock, so a simulation would not repeat: store
 * the time in the value. `max` allocates the whole capacity at once, which an idle host would pay for.
 */
export const boundedMap = <Key extends {}, Value extends {}>(
  weightMax: number,
  weigh: (value: Value) => number = () => 1,
  /** Called for each value that is evicted, deleted or replaced. */
  dispose?: (value: Value) => void,
): LRUCache<Key, Value> =>
  new LRUCache({
    maxSize: weightMax,
    sizeCalculation: (value) => Math.min(weightMax, Math.max(1, weigh(value))),
    ...(dispose && { dispose }),
  });
