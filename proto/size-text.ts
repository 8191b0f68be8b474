/** A size for people. */
const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export const bytes = (count: number): string => {
  let value = count;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
};

/** In the unit of the APIs and in the one that people type. */
export const mebibytesText = (countMiB: number): string =>
  countMiB < 1024 ? `${countMiB} MiB` : `${countMiB} MiB (${Number((countMiB / 1024).toFixed(2))} GiB)`;
