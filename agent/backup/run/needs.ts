/**
 * What a backup does about data that its rows only name. A bucket brings the buckets of its own project along. The rest is
 * noted, and does not make the backup incomplete, since any tenant could then do that to every backup.
 */
import { isBucketChosen, type Target } from '../port.ts';
import type { Need } from '../records/port.ts';
import { problemsMax, referredBucketsMax } from './limits.ts';
import { describeResource, keyOf, type Resource } from './units.ts';

interface Needs {
  /** By the key of their units. None is chosen by the target. */
  readonly buckets: ReadonlyMap<string, Resource>;
  /** The first few. */
  readonly omissions: ReadonlySet<string>;
  add(need: Need): void;
  omit(what: string): void;
}

export const collectNeeds = (target: Pick<Target, 'buckets'>, owner: Resource): Needs => {
  const [buckets, omissions] = [new Map<string, Resource>(), new Set<string>()];
  const omit = (text: string): void => {
    if (omissions.size < problemsMax) omissions.add(`Not in the backup: ${text}`);
  };
  return {
    buckets,
    omissions,
    omit,
    add({ what, bucket }) {
      if (!bucket) return omit(`${what}, which is kept outside the cluster`);
      const resource: Resource = { ...bucket, kind: 'bucket', id: bucket.name };
      if (buckets.has(keyOf(resource)) || isBucketChosen(target, bucket.projectId, bucket.name)) return;
      if (
        owner.kind === 'bucket' &&
        owner.projectId === bucket.projectId &&
        buckets.size < referredBucketsMax
      )
        buckets.set(keyOf(resource), resource);
      else omit(`${what} in ${describeResource(resource)}. Choose that bucket with --bucket`);
    },
  };
};

export const unmatchedText = (patterns: readonly string[]): string =>
  `No bucket matches --bucket ${patterns.map((pattern) => JSON.stringify(pattern)).join(', ')}`;
