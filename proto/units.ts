/** Units by name. A quantity ends in its unit: `probePeriodMs`, `chunkBytesMax`. */
export const KiB = 1024;
export const MiB = 1024 * KiB;
export const GiB = 1024 * MiB;
export const secondMs = 1000;
export const minuteMs = 60 * secondMs;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/** As in GNU coreutils, `G` and `GiB` are powers of 1024, and `GB` of 1000. Undefined if the text is not a size. */
export const parseSize = (text: string): number | undefined => {
  const match = /^(\d+(?:\.\d+)?) ?(?:([kmgtp])(i?b?)|b)?$/.exec(text.trim().toLowerCase());
  if (!match) return undefined;
  const [, amount, prefix, suffix] = match;
  const base = suffix === 'b' ? 1000 : 1024;
  const bytes = prefix ? Math.round(Number(amount) * base ** ('kmgtp'.indexOf(prefix) + 1)) : Number(amount);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
};
