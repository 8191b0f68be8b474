import { resolve } from 'node:path';
import { parseArgs } from 'node:util';

export const usage = 'npm run soak -- --hours N [--seed SEED] [--report FILE]';
/** Deleted data is freed slowly, and would fill the hosts' disks in a longer run. */
const hoursMax = 24;

export type SoakOptions = ReturnType<typeof parseOptions>;

export const parseOptions = (args: string[]) => {
  const { values } = parseArgs({
    args,
    options: {
      hours: { type: 'string' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      report: { type: 'string' },
    },
  });
  const hours = Number(values.hours);
  if (!(hours > 0 && hours <= hoursMax))
    throw new Error(`--hours takes a number above 0 and up to ${hoursMax}, such as 0.25`);
  if (!/^\d{1,15}$/.test(values.seed)) throw new Error('--seed takes a whole number of up to 15 digits');
  return {
    hours,
    seed: Number(values.seed),
    report: resolve(values.report ?? `.cache/soak-${values.seed}.html`),
  };
};
