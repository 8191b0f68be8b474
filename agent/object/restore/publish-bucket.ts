/** The settings of a bucket that is restored into a running cluster, and the one step that makes it appear. */

import { accessNote, revivedNotes } from '../../../proto/copy-result.ts';
import { ShoalError } from '../../../proto/error.ts';
import type { Uuid } from '../../../proto/ids.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { ContentStore } from '../../chunk/port.ts';
import type { ReadQuota } from '../../flow/reservations.ts';
import { requireRoom } from '../../membership/storage-room.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import { accountLimits, quotaRefusal, quotasOf } from '../access/quota.ts';
import { openBucketNames } from '../container/bucket-names.ts';
import type { Context } from '../context.ts';
import { openReleases } from '../gc/release.ts';
import { listingPageRows, purgesInFlightMax } from '../limits.ts';
import { policyNames, policyOf } from '../model/policy.ts';
import type { ObjectFacts } from '../object-row.ts';
import { accountKey, type ContainerRow, type LifecycleRow, lifecycleGroup } from '../records.ts';
import { lostContainer, type RenameContainer } from '../references.ts';
import { isBucketName } from '../s3/bucket.ts';
import { quotaSums } from '../use-case/room.ts';
import { nameOfVersionKey } from '../version/versions.ts';
import { bucketOpenings } from './bucket-access.ts';

export interface SavedBucket {
  readonly container: ContainerRow;
  /** Other projects found it by its name. */
  readonly hasS3Name: boolean;
  readonly rules: LifecycleRow['rules'];
  /** As quotas count them. */
  readonly count: number;
  readonly bytes: number;
}

interface Move {
  readonly from: { readonly project: string; readonly container: string };
  /** `id` is a new incarnation. */
  readonly to: Move['from'] & { readonly id: string };
  /** The same project in the same cluster. */
  readonly isHome: boolean;
  /** The new name of each container that it refers to. */
  readonly rename: RenameContainer;
}

export interface BucketPlan extends SavedBucket, Move {
  /** A policy names its bucket, and without the policy the other grants could allow what it denied. */
  readonly keepsAccess: boolean;
}

export const withoutGrants = <Facts extends ObjectFacts>(facts: Facts): Facts => {
  const { owner: _owner, grants: _grants, grantsAreAll: _areAll, ...rest } = facts;
  return rest as Facts;
};

export const withoutAccess = (row: ContainerRow): ContainerRow => {
  const {
    policy: _policy,
    grants: _grants,
    grantsAreAll: _areAll,
    logging: _logging,
    ...bucket
  } = row.bucket ?? {};
  const metadata = Object.entries(row.metadata).filter(([name]) => !name.startsWith('temp-url-key'));
  return {
    ...row,
    readList: '',
    writeList: '',
    metadata: Object.fromEntries(metadata),
    ...(row.bucket && { bucket }),
  };
};

export const planBucket = (context: Context, saved: SavedBucket, move: Move, notes: string[]): BucketPlan => {
  const keepsAccess = move.isHome && move.from.container === move.to.container;
  const {
    isUnposted: _,
    policy,
    archive,
    ...row
  } = keepsAccess ? saved.container : withoutAccess(saved.container);
  const { events, ...bucket } = row.bucket ?? {};
  const hasPolicy = policy !== undefined && policyNames(context.codes()).includes(policy);
  if (!keepsAccess)
    notes.push(
      accessNote(
        'It is private: access lists, a bucket policy, TempURL keys and access logging are not copied.',
      ),
    );
  else
    notes.push(
      ...revivedNotes(
        'these give access',
        bucketOpenings(saved.container).map(({ text }) => text),
      ),
    );
  if (events?.length) notes.push('Its event notifications are not restored.');
  if (policy !== undefined && !hasPolicy)
    notes.push(`The cluster has too few hosts for its storage policy ${policy}, so it has the default.`);
  if (saved.rules.length > 0)
    notes.push('Its lifecycle rules apply again, by the original age of the objects.');
  const archiveName = archive && move.rename(archive.container);
  if (archiveName === lostContainer)
    notes.push('Its archive of old versions is not restored, so it keeps no more of them.');
  const container = {
    ...row,
    id: move.to.id as Uuid,
    closing: null,
    ...(archive &&
      archiveName &&
      archiveName !== lostContainer && { archive: { ...archive, container: archiveName } }),
    ...(hasPolicy && { policy }),
    ...(row.bucket && { bucket }),
  };
  return { ...saved, ...move, container, keepsAccess };
};

const quotaOf =
  (context: Context, { to: { project }, container, count }: BucketPlan): ReadQuota =>
  async () => {
    const account = await context.records.accounts.get(project, accountKey);
    const [quotas, policy] = [account ? quotasOf(account) : {}, policyOf(container)];
    if (Object.keys(quotas).length === 0) return () => undefined;
    const limits = accountLimits(quotas, await quotaSums(context, project), policy);
    return ({ bytes }) => quotaRefusal(limits, { count, bytes });
  };

/** Before anything is copied. Throws TOO_LARGE and DISK_FULL. */
export const checkBucketFits = async (context: Context, plan: BucketPlan): Promise<void> => {
  requireRoom(context.members, 'restore the bucket');
  const refusal = (await quotaOf(context, plan)())(plan);
  if (refusal) throw refusal;
};

/** Resolves with notes for the user. Throws CONFLICT if the name was taken meanwhile, and TOO_LARGE. */
export const publishBucket = async (context: Context, plan: BucketPlan): Promise<string[]> => {
  const { records, containers, runtime } = context;
  const { project, container: name } = plan.to;
  const { container, rules, count, bytes } = plan;
  const names = openBucketNames({ names: records.bucketNames, containers });
  const takeName = async (): Promise<string> =>
    plan.hasS3Name && isBucketName(name) ? names.take(name, project, container.id) : project;
  const endReservation = await context.reserve(project, { count, bytes }, quotaOf(context, plan));
  try {
    // Neither means anything without the container, and a crash right after that must not lose them.
    await takeName();
    const sweptAtMs = runtime.clock.wallMs();
    if (rules.length > 0)
      await records.lifecycles.change(lifecycleGroup, container.id, () => ({
        project,
        container: name,
        rules,
        sweptAtMs,
      }));
    if ((await records.containers.change(project, name, (old) => old ?? container))?.id !== container.id)
      throw new ShoalError('CONFLICT', `A bucket named ${JSON.stringify(name)} was created meanwhile`);
  } catch (error) {
    await endReservation(error);
    throw error;
  }
  await endReservation();
  return (await takeName()) === project
    ? []
    : ['Its S3 name is taken, so only its own project finds it by that name.'];
};

/** Removes the rows of an incarnation that was never published, and gives their chunks back. Safe to repeat. */
export const discardBucket = async (
  { objects: { runtime, records }, content }: { readonly objects: Context; readonly content: ContentStore },
  incarnation: string,
  signal: AbortSignal,
): Promise<void> => {
  const [id, page] = [incarnation as Uuid, { limit: listingPageRows }];
  const { release } = openReleases({ runtime, records, content });
  for (const table of [records.objects, records.versions])
    await mapLimit(
      walkRows(table, id, page),
      purgesInFlightMax,
      async ({ sortKey, row }) => {
        await release({ id, name: table === records.objects ? sortKey : nameOfVersionKey(sortKey) }, row);
        await table.delete(id, sortKey);
      },
      signal,
    );
  for await (const { sortKey } of walkRows(records.posts, id, page)) await records.posts.delete(id, sortKey);
  for await (const { sortKey } of walkRows(records.locks, id, page))
    await records.locks.change(id, sortKey, () => undefined);
  await records.lifecycles.change(lifecycleGroup, id, () => undefined);
};
