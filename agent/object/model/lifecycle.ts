/**
 * S3's lifecycle: what a bucket's rules say of an object, a version, or an upload that was never completed. Pure.
 *
 * A day ends at midnight UTC, and what is due after n days is due at the midnight after them, as S3 counts.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html
 */
import { dayMs } from '../../../proto/units.ts';
import type { Metadata } from '../metadata.ts';
import type { StorageClass } from './policy.ts';

export interface LifecycleFilter {
  readonly prefix?: string;
  readonly tags?: Metadata;
  /** Both excluded. */
  readonly bytesAbove?: number;
  readonly bytesBelow?: number;
}

/** From then on an object is kept as its class says. */
export type Transition = { readonly storageClass: StorageClass } & (
  | { readonly days: number }
  | { readonly atMs: number }
);

/** What happens to a version once it is not current any more: in days from then on, but never to the newest `keep` of them. */
export interface NoncurrentAge {
  readonly days: number;
  readonly keep?: number;
}

export interface LifecycleRule {
  readonly id: string;
  readonly isOn: boolean;
  readonly filter: LifecycleFilter;
  readonly expiration?:
    | { readonly days: number }
    | { readonly atMs: number }
    /** Markers under which no version is left. */
    | { readonly markers: true };
  readonly transitions?: readonly Transition[];
  readonly noncurrent?: NoncurrentAge;
  readonly noncurrentTransitions?: readonly (NoncurrentAge & { readonly storageClass: StorageClass })[];
  /** Days after which an upload that was not completed is aborted. */
  readonly abortDays?: number;
  /** Was it written in the older form, without a Filter? Clients hear their own form again. */
  readonly isOld?: true;
}

export interface Subject {
  readonly name: string;
  readonly bytes: number;
  readonly tags: Metadata;
}

export const matches = (
  { prefix = '', tags = {}, bytesAbove, bytesBelow }: LifecycleFilter,
  subject: Subject,
): boolean =>
  subject.name.startsWith(prefix) &&
  Object.entries(tags).every(([name, value]) => subject.tags[name] === value) &&
  (bytesAbove === undefined || subject.bytes > bytesAbove) &&
  (bytesBelow === undefined || subject.bytes < bytesBelow);

export const dueMs = (fromMs: number, days: number): number =>
  Math.ceil((fromMs + days * dayMs) / dayMs) * dayMs;

/** When a rule takes away what readers see, the first of those that mean it. */
export const expiryOf = (
  rules: readonly LifecycleRule[],
  subject: Subject & { readonly changedAtMs: number },
): { readonly id: string; readonly atMs: number } | undefined =>
  rules
    .flatMap(({ id, isOn, filter, expiration }) => {
      if (!isOn || !expiration || 'markers' in expiration || !matches(filter, subject)) return [];
      return [
        { id, atMs: 'days' in expiration ? dueMs(subject.changedAtMs, expiration.days) : expiration.atMs },
      ];
    })
    .sort((a, b) => a.atMs - b.atMs)[0];

export const isExpiredBy = (
  rules: readonly LifecycleRule[],
  subject: Subject & { readonly changedAtMs: number },
  nowMs: number,
): boolean => (expiryOf(rules, subject)?.atMs ?? Number.POSITIVE_INFINITY) <= nowMs;

/** The class that came last; undefined: none has come. */
export const classDue = (
  rules: readonly LifecycleRule[],
  subject: Subject & { readonly changedAtMs: number },
  nowMs: number,
): StorageClass | undefined => {
  const due = rules
    .filter(({ isOn, filter }) => isOn && matches(filter, subject))
    .flatMap(({ transitions = [] }) => transitions)
    .map((one) => ({ ...one, atMs: 'days' in one ? dueMs(subject.changedAtMs, one.days) : one.atMs }))
    .filter(({ atMs }) => nowMs >= atMs);
  return due.sort((a, b) => a.atMs - b.atMs).at(-1)?.storageClass;
};

/** Of a version that is not current. */
export interface Replaced {
  readonly replacedAtMs: number;
  /** How many versions came after it that are not current either. */
  readonly newer: number;
}

const isPast = ({ days, keep = 0 }: NoncurrentAge, { replacedAtMs, newer }: Replaced, nowMs: number) =>
  newer >= keep && nowMs >= dueMs(replacedAtMs, days);

export const isNoncurrentExpired = (
  rules: readonly LifecycleRule[],
  subject: Subject,
  replaced: Replaced,
  nowMs: number,
): boolean =>
  rules.some(
    ({ isOn, filter, noncurrent }) =>
      isOn && noncurrent !== undefined && matches(filter, subject) && isPast(noncurrent, replaced, nowMs),
  );

/** The class of a version that is not current; undefined: none has come. */
export const noncurrentClassDue = (
  rules: readonly LifecycleRule[],
  subject: Subject,
  replaced: Replaced,
  nowMs: number,
): StorageClass | undefined =>
  rules
    .filter(({ isOn, filter }) => isOn && matches(filter, subject))
    .flatMap(({ noncurrentTransitions = [] }) => noncurrentTransitions)
    .filter((one) => isPast(one, replaced, nowMs))
    .sort((a, b) => a.days - b.days)
    .at(-1)?.storageClass;

/** Do any rules move bytes? */
export const areMoving = (rules: readonly LifecycleRule[]): boolean =>
  rules.some(({ transitions, noncurrentTransitions }) => transitions ?? noncurrentTransitions);

/** A deletion under which nothing is left. Rules that expire by age take those away as well. */
export const isLoneMarkerExpired = (
  rules: readonly LifecycleRule[],
  subject: Subject & { readonly changedAtMs: number },
  nowMs: number,
): boolean =>
  rules.some(({ isOn, filter, expiration }) => {
    if (!isOn || !expiration || 'atMs' in expiration || !matches(filter, subject)) return false;
    return 'markers' in expiration || nowMs >= dueMs(subject.changedAtMs, expiration.days);
  });

interface Upload {
  readonly name: string;
  readonly startedAtMs: number;
}

/** When the first rule aborts an unfinished upload, and which. */
export const abortOf = (
  rules: readonly LifecycleRule[],
  { name, startedAtMs }: Upload,
): { readonly id: string; readonly atMs: number } | undefined =>
  rules
    .flatMap(({ id, isOn, filter, abortDays }) =>
      isOn && abortDays !== undefined && name.startsWith(filter.prefix ?? '')
        ? [{ id, atMs: dueMs(startedAtMs, abortDays) }]
        : [],
    )
    .sort((a, b) => a.atMs - b.atMs)[0];

export const isUploadExpired = (rules: readonly LifecycleRule[], upload: Upload, nowMs: number): boolean =>
  nowMs >= (abortOf(rules, upload)?.atMs ?? Number.POSITIVE_INFINITY);
