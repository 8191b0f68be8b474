const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Runs `cleanUp` when it is disposed of, or before a signal ends the process. */
export const cleanUpAlways = (cleanUp: () => void): Disposable => {
  const dispose = (): void => {
    for (const signal of signals) process.off(signal, interrupt);
    cleanUp();
  };
  const interrupt = (signal: NodeJS.Signals): void => {
    dispose();
    process.kill(process.pid, signal);
  };
  for (const signal of signals) process.on(signal, interrupt);
  return { [Symbol.dispose]: dispose };
};
