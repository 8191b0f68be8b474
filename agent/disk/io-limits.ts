/** Limits on a guest's use of one disk, under the names that Nova's extra specs and Cinder's QoS specs share. Pure. */
import { ShoalError } from '../../proto/error.ts';

const units = ['bytes', 'iops'] as const;
const directions = ['total', 'read', 'write'] as const;

type Rate = `${(typeof directions)[number]}_${(typeof units)[number]}_sec`;
/** `_max` is the size of a burst. A request larger than `size_iops_sec` bytes counts as several. */
export type LimitName = Rate | `${Rate}_max` | 'size_iops_sec';
/** Values are positive. What is absent has no limit. */
export type IoLimits = Readonly<Partial<Record<LimitName, number>>>;

export const rateNames: readonly Rate[] = units.flatMap((unit) =>
  directions.map((direction) => `${direction}_${unit}_sec` as const),
);
export const limitNames: readonly LimitName[] = [
  ...rateNames.flatMap((rate) => [rate, `${rate}_max` as const]),
  'size_iops_sec',
];

/** QEMU's own bound. */
export const limitMax = 1e15;

/** Undefined if the text is no valid limit. 0 stands for none. */
export const limitOf = (text: string | undefined): number | undefined =>
  /^\d{1,16}$/.test(text ?? '') && Number(text) <= limitMax ? Number(text) : undefined;

/** Throws BAD_REQUEST. */
export const checkLimit = (key: string, text: string): void => {
  if (limitOf(text) === undefined)
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot set ${key} to ${JSON.stringify(text)}: it must be a whole number from 0 (no limit) to ${limitMax}.`,
    );
};

/** Each limit that QEMU would refuse beside the others, and why. `prefix` goes before each name in the reason. */
const conflictsOf = (limits: IoLimits, prefix = ''): (readonly [LimitName, string])[] => {
  const conflicts: (readonly [LimitName, string])[] = [];
  for (const rate of rateNames) {
    const total = rate.replace(/^[a-z]+/, 'total') as Rate;
    const [value, burst] = [limits[rate], limits[`${rate}_max`]];
    if (value && rate !== total && limits[total])
      conflicts.push([rate, `cannot be combined with ${prefix}${total}`]);
    if (burst && !value) conflicts.push([`${rate}_max`, `needs ${prefix}${rate}`]);
    if (burst && value && burst < value)
      conflicts.push([`${rate}_max`, `must not be below ${prefix}${rate}`]);
  }
  if (limits.size_iops_sec && !rateNames.some((rate) => rate.includes('iops') && limits[rate]))
    conflicts.push(['size_iops_sec', 'needs a limit on IOPS']);
  return conflicts;
};

/** Throws BAD_REQUEST unless the limits can all be enforced together. */
export const checkTogether = (limits: IoLimits, prefix = ''): void => {
  const [name, why] = conflictsOf(limits, prefix)[0] ?? [];
  if (name) throw new ShoalError('BAD_REQUEST', `Cannot set these limits: ${prefix}${name} ${why}.`);
};

export const withoutConflicts = (limits: IoLimits): IoLimits => {
  const refused = new Set<string>(conflictsOf(limits).map(([name]) => name));
  return Object.fromEntries(Object.entries(limits).filter(([name]) => !refused.has(name)));
};

/** Leaves out the names whose value is missing or 0. */
export const collectLimits = (
  names: readonly LimitName[],
  valueFor: (name: LimitName) => number | undefined,
): IoLimits => Object.fromEntries(names.map((name) => [name, valueFor(name)]).filter(([, value]) => value));
