/** A wall clock for one host's agent and disk processes, through libfaketime. The machine's clock is never set. */
import { renameSync, writeFileSync } from 'node:fs';

export const openClock = (file: string) => {
  /** Running processes follow within two seconds. */
  const setOffset = (seconds: number): void => {
    writeFileSync(`${file}.new`, `${seconds < 0 ? '' : '+'}${seconds}\n`);
    renameSync(`${file}.new`, file);
  };
  setOffset(0);
  return {
    setOffset,
    prefix: [
      'env',
      'LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1',
      `FAKETIME_TIMESTAMP_FILE=${file}`,
      'FAKETIME_CACHE_DURATION=1',
      'FAKETIME_DONT_FAKE_MONOTONIC=1',
      // With that fix, timed waits return at once and threads spin.
      'FAKETIME_FORCE_MONOTONIC_FIX=0',
      'NO_FAKE_STAT=1',
    ],
  };
};
