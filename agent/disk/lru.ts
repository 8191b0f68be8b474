/** A cache of values that load asynchronously and never change. Callers that miss together share one load. */
export const openLru = <Value>(
  weightMax: number,
  weigh: (value: Value) => number,
  evicted: (value: Value) => void = () => {},
) => {
  const values = new Map<string, Value>();
  const loading = new Map<string, Promise<Value>>();
  let weight = 0;

  const drop = (key: string): void => {
    const value = values.get(key);
    if (value === undefined) return;
    values.delete(key);
    weight -= weigh(value);
    evicted(value);
  };
  const keep = (key: string, value: Value): Value => {
    weight += weigh(value);
    for (const oldest of values.keys()) {
      if (weight <= weightMax) break;
      drop(oldest);
    }
    values.set(key, value);
    return value;
  };
  return {
    drop,
    get(key: string, load: () => Promise<Value>): Value | Promise<Value> {
      const value = values.get(key);
      if (value !== undefined) {
        values.delete(key);
        values.set(key, value);
        return value;
      }
      const pending =
        loading.get(key) ??
        load()
          .then((loaded) => keep(key, loaded))
          .finally(() => loading.delete(key));
      loading.set(key, pending);
      return pending;
    },
  };
};
