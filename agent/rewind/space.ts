/** The space that points keep. It is counted by disk, because a server's points and its volume's share it. */
import { ShoalError } from '../../proto/error.ts';
import { GiB } from '../../proto/units.ts';
import type { Context } from './context.ts';
import { defaultQuotaGiB } from './limits.ts';
import type { Subject } from './port.ts';
import { keyOf, projectKey, type Timeline } from './records.ts';

export interface ProjectSpace {
  readonly usedBytes: number;
  readonly quotaGiB: number;
}

export const countedDisksOf = ({ points }: Pick<Timeline, 'points'>): Set<string> =>
  new Set(points.flatMap(({ kind, diskIds }) => (kind === 'backup' ? [] : diskIds)));

/** Brings the project's usage up to date for these points, and resolves with their bytes. */
export const measure = async (
  { records: { usage }, disks }: Context,
  subject: Subject,
  timeline: Timeline,
): Promise<number> => {
  const key = keyOf(subject);
  let sum = 0;
  for (const diskId of countedDisksOf(timeline)) {
    const [{ bytes }, row] = await Promise.all([
      disks.pointBytes(diskId),
      usage.get(subject.projectId, diskId),
    ]);
    if (row?.bytes !== bytes || !row.subjects.includes(key))
      await usage.put(subject.projectId, diskId, { bytes, subjects: [...new Set(row?.subjects).add(key)] });
    sum += bytes;
  }
  return sum;
};

/** The subject has no more points on this disk. */
export const uncount = async (
  { records: { usage } }: Context,
  subject: Subject,
  diskId: string,
): Promise<void> => {
  const row = await usage.get(subject.projectId, diskId);
  if (!row) return;
  const subjects = row.subjects.filter((key) => key !== keyOf(subject));
  await (subjects.length > 0
    ? usage.put(subject.projectId, diskId, { ...row, subjects })
    : usage.delete(subject.projectId, diskId));
};

export const spaceOf = async ({ records }: Context, projectId: string): Promise<ProjectSpace> => {
  const [{ weight }, settings] = await Promise.all([
    records.usage.tally(projectId),
    records.settings.get(projectId, projectKey),
  ]);
  return { usedBytes: weight, quotaGiB: settings?.quotaGiB ?? defaultQuotaGiB };
};

export const isOverQuota = ({ usedBytes, quotaGiB }: ProjectSpace): boolean =>
  quotaGiB >= 0 && usedBytes > quotaGiB * GiB;

/** Throws FORBIDDEN. A quota of 0 allows no points. */
export const requireSpace = async (context: Context, projectId: string): Promise<void> => {
  const space = await spaceOf(context, projectId);
  if (space.quotaGiB === 0 || isOverQuota(space))
    throw new ShoalError(
      'FORBIDDEN',
      `Quota exceeded for restore points: the project may keep ${space.quotaGiB} GiB in them`,
    );
};
