import { type Formats, fixedFormats } from '../../agent/membership/formats.ts';

/** Format 1 until the test says that every host is upgraded. */
export const risingFormats = (): Formats & { rise(): void } => {
  const listeners = new Set<(level: number) => void>();
  let level = 1;
  return {
    level: () => level,
    require: (needed, what) => fixedFormats(level).require(needed, what),
    onChange(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    rise() {
      level = 2;
      for (const listener of listeners) listener(level);
    },
  };
};
