/** Which backup of a target an empty cluster restores. Pure. A running cluster has a past of its own: see `find-backup.ts`. */
import { ShoalError } from '../../../../proto/error.ts';
import { newestFormat } from '../../../../proto/format.ts';
import type { RestoreRequest } from '../../../../proto/restore.ts';
import { hasReplaced, isDrill, newestFirst } from '../../archive/lineage.ts';
import type { BackupListing, Manifest } from '../../archive/port.ts';

const listedMax = 10;

type BackupChoice = Pick<RestoreRequest, 'backup' | 'cluster'>;

/** By its id or name. */
export const isOfCluster = ({ clusterId, clusterName }: Manifest, cluster: string): boolean =>
  cluster === clusterId || cluster === clusterName;

const describe = (backups: readonly Manifest[]): string =>
  backups
    .slice(0, listedMax)
    .map((backup) => {
      const { id, clusterId, clusterName, endedAtMs, lineage } = backup;
      const parent = lineage?.ancestors[0];
      const origin = parent ? `, ${isDrill(backup) ? 'a drill ' : ''}restored from ${parent.backupId}` : '';
      return `${id} of ${new Date(endedAtMs).toISOString()} (cluster ${clusterName}, ${clusterId}${origin})`;
    })
    .join('; ');

const findBackup = ({ backups, unreadable }: BackupListing, { backup, cluster }: BackupChoice): Manifest => {
  const candidates = backups.filter((each) => cluster === undefined || isOfCluster(each, cluster));
  const isCandidate = (clusterId: string): boolean =>
    cluster === undefined || clusterId === cluster || candidates.some((one) => one.clusterId === clusterId);
  const bad = unreadable.find(({ id, clusterId }) => isCandidate(clusterId) && id === (backup ?? id));
  const others = backups.length > 0 ? `The target has ${describe(backups)}` : 'The target has no other';
  if (bad)
    throw new ShoalError(
      'DAMAGED',
      `Cannot read backup ${bad.id}${backup ? '' : ', which may be the newest'}: ${bad.error}. Choose another with --backup. ${others}`,
    );
  const matches = candidates.filter(({ id }) => id === (backup ?? id));
  const each = newestFirst(matches).filter(({ clusterId }, at, all) => clusterId !== all[at - 1]?.clusterId);
  const [newest, ...rest] = each;
  if (!newest)
    throw new ShoalError(
      'NOT_FOUND',
      backups.length > 0 ? `Cannot find that backup. ${others}` : 'The target has no complete backup',
    );
  if (rest.every((older) => hasReplaced(newest, older))) return newest;
  throw new ShoalError(
    'BAD_REQUEST',
    `Several clusters back up to this target. Choose one with --from-cluster or --backup. Their newest backups are ${describe(each)}`,
  );
};

/** The newest, unless one is named. Throws NOT_FOUND, BAD_REQUEST where that is ambiguous, DAMAGED and NOT_ACCEPTABLE. */
export const chooseBackup = (listing: BackupListing, choice: BackupChoice): Manifest => {
  const manifest = findBackup(listing, choice);
  if (manifest.format > newestFormat)
    throw new ShoalError(
      'NOT_ACCEPTABLE',
      `Cannot restore backup ${manifest.id}: it has format ${manifest.format}, and this release reads up to ${newestFormat}. Install shoal ${manifest.release} or later`,
    );
  return manifest;
};

/** The last backup of its cluster, or of one that has replaced that. Undefined if it is itself the last. */
export const newestAfter = ({ backups }: BackupListing, chosen: Manifest): Manifest | undefined => {
  const [newest] = newestFirst(
    backups.filter((each) => each.clusterId === chosen.clusterId || hasReplaced(each, chosen)),
  );
  return newest?.id === chosen.id ? undefined : newest;
};

/** What the report says about a backup that a restored cluster made. A drill that was not marked looks like a recovery. */
export const originText = (manifest: Manifest, { backup, cluster }: BackupChoice): string | undefined => {
  if (isDrill(manifest)) return 'A drill made this backup, not the cloud that the drill was restored from.';
  const parent = manifest.lineage?.ancestors[0];
  if (!parent || backup !== undefined || cluster !== undefined) return undefined;
  return `Its cluster was itself restored, from backup ${parent.backupId}. If that was a drill, restore again with --from-cluster ${parent.clusterId}.`;
};
