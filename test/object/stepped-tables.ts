/** One host's view of shared tables, which a test stops before any of its calls. */

export const steppedTables = (shared) => {
  let stop: { callsLeft: number; reached; resumed } | undefined;
  const step = () => {
    if (!stop || stop.callsLeft-- > 0) return undefined;
    stop.reached.resolve(true);
    return stop.resumed.promise;
  };
  const stepped = (table) =>
    new Proxy(table, {
      get(target, name) {
        if (name === 'watched') return stepped(target.watched);
        if (name === 'companion' || typeof target[name] !== 'function') return target[name];
        return async (...words) => {
          await step();
          return target[name](...words);
        };
      },
    });
  return {
    tables: {
      ...shared,
      rows: (schema) => stepped(shared.rows(schema)),
      registers: (schema) => stepped(shared.registers(schema)),
    },
    /** Lets `work` make so many calls. `isStopped` is false if it needed no more. */
    async begin(calls, work) {
      const mine = { callsLeft: calls, reached: Promise.withResolvers(), resumed: Promise.withResolvers() };
      stop = mine;
      const result = work();
      return {
        isStopped: await Promise.race([mine.reached.promise, result.then(() => false)]),
        finish() {
          stop = undefined;
          mine.resumed.resolve();
          return result;
        },
      };
    },
  };
};
