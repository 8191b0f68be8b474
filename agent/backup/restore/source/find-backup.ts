/** Which backups a caller may read, and which of them holds what is asked for. */

import { ShoalError } from '../../../../proto/error.ts';
import type { BackupChoice, RestoreKind } from '../../../../proto/rest/cluster/backup-restore.ts';
import { ancestorsOf, byNewest, isInPast, type Origin, positionOf } from '../../archive/lineage.ts';
import type { Archive, Manifest } from '../../archive/port.ts';
import type { Archives, Targets } from '../../port.ts';
import { openSource } from './archive-source.ts';
import { isOfCluster } from './choose-backup.ts';
import { findGap, gapTexts } from './gaps.ts';
import { findProjects } from './saved-project.ts';
import type { Source } from './source.ts';
import { failureOf, failureText, once, TargetError } from './target-error.ts';

export interface FindParts {
  readonly targets: Targets;
  readonly archives: Pick<Archives, 'open'>;
  readonly clusterId: string;
  /** The backup that this cluster was restored from, if any. */
  origin(): Promise<Origin | undefined>;
}

/**
 * Whether a backup shows this cloud's own past: it is this cluster's, or that of a cluster that it descends from,
 * up to the restored backup. The later ones of that cluster have data that this one's members never had.
 */
export const isOwnBackup = async (parts: FindParts, manifest: Source['manifest']): Promise<boolean> =>
  manifest.clusterId === parts.clusterId || isInPast(manifest, ancestorsOf(await parts.origin()));

export interface Candidate {
  readonly targetId: string;
  readonly archive: Archive;
  readonly manifest: Manifest;
  readonly source: Source;
}

export interface Candidates {
  /** Newest first. */
  readonly all: readonly Candidate[];
  /** Of targets and manifests that cannot be read. */
  readonly errors: readonly TargetError[];
}

export const warningsOf = ({ errors }: Candidates, isAdmin: boolean): string[] => [
  ...new Set(
    errors.map((error) => `Some backups were not searched. ${failureText(failureOf(error), isAdmin)}`),
  ),
];

/** This cloud's own backups at all targets, unless `choice` names a cluster or a target. */
export const listCandidates = async (
  parts: FindParts,
  { target: name, cluster }: BackupChoice,
  signal: AbortSignal,
): Promise<Candidates> => {
  const { targets, archives, clusterId } = parts;
  const [all, errors] = [[] as Candidate[], [] as TargetError[]];
  const isChosen = async (manifest: Manifest): Promise<boolean> =>
    cluster === undefined ? isOwnBackup(parts, manifest) : isOfCluster(manifest, cluster);
  const ancestors = ancestorsOf(await parts.origin());
  const ownIds = [clusterId, ...ancestors.map((ancestor) => ancestor.clusterId)];
  const folders = cluster === undefined ? new Set(ownIds) : [undefined];
  const chosen = name === undefined ? await targets.list() : [await targets.choose(name)];
  await Promise.all(
    chosen.map(async (target) => {
      try {
        const archive = await archives.open(target, signal);
        for (const folder of folders) {
          const { backups, unreadable } = await archive.backups(folder, signal);
          for (const manifest of backups)
            if (await isChosen(manifest))
              all.push({
                targetId: target.id,
                archive,
                manifest,
                source: openSource(archive, manifest, once, signal),
              });
          errors.push(...unreadable.map(({ error }) => new TargetError(new ShoalError('DAMAGED', error))));
        }
      } catch (error) {
        errors.push(new TargetError(error));
      }
    }),
  );
  const clusterIds = new Set(all.map(({ manifest }) => manifest.clusterId));
  if (cluster !== undefined && clusterIds.size > 1)
    throw new ShoalError(
      'BAD_REQUEST',
      `Several clusters are named "${cluster}". Give an id: ${[...clusterIds].join(', ')}`,
    );
  /** How often the cloud has moved since. A cluster that it has returned to is in `ownIds` once for each stay. */
  const movesSince = (backup: Manifest): number => {
    const parentId = backup.lineage?.ancestors[0]?.backupId;
    const stay = ancestors.findIndex(
      ({ backupId }, at) => backupId === parentId && ownIds[at] === backup.clusterId,
    );
    return stay >= 0 ? stay : ownIds.lastIndexOf(backup.clusterId);
  };
  const byLineage = (a: Manifest, b: Manifest): number =>
    (cluster === undefined ? movesSince(a) - movesSince(b) : 0) || byNewest(positionOf(a), positionOf(b));
  return { all: all.sort((a, b) => byLineage(a.manifest, b.manifest)), errors };
};

/** All, or the one with this id. Throws NOT_FOUND, or the error of a target that may have it. */
export const narrow = ({ all, errors }: Candidates, id: string | undefined): readonly Candidate[] => {
  const found = all.filter(({ manifest }) => id === undefined || manifest.id === id);
  if (found.length === 0 && errors[0]) throw errors[0];
  if (found.length === 0 && id !== undefined)
    throw new ShoalError('NOT_FOUND', `There is no backup ${JSON.stringify(id)}`);
  return found;
};

/** As the backup has it. */
export interface Subject {
  readonly id: string;
  readonly name: string;
  readonly projectId: string;
}

export interface Wanted {
  readonly kind: RestoreKind;
  readonly name: string;
  /** Undefined: in any project. */
  readonly projectId: string | undefined;
}

const subjectsIn = async (source: Source, { kind, name, projectId }: Wanted): Promise<Subject[]> => {
  const entries = await source.entries(kind === 'project' ? '' : projectId);
  if (kind === 'project')
    return (await findProjects(entries, projectId ?? name)).map(({ id, name }) => ({
      id,
      name,
      projectId: id,
    }));
  const own = entries.filter((entry) => entry.kind === kind);
  const byId = own.filter(({ id }) => id === name);
  return (byId.length > 0 ? byId : own.filter((entry) => entry.name === name)).map(
    ({ id, name, projectId }) => ({ id, name, projectId }),
  );
};

/** Those that hold this server. One that cannot be read joins the errors. */
export const holdingServer = async (
  candidates: Candidates,
  serverId: string,
  projectId: string | undefined,
): Promise<Candidates> => {
  const [all, errors] = [[] as Candidate[], [...candidates.errors]];
  for (const candidate of candidates.all)
    try {
      const entries = await candidate.source.entries(projectId);
      if (entries.some(({ kind, id }) => kind === 'server' && id === serverId)) all.push(candidate);
    } catch (error) {
      if (!(error instanceof TargetError)) throw error;
      errors.push(error);
    }
  return { all, errors };
};

/** The newest backup that holds it, with a warning if a newer one has missed it. What is another project's gets the same NOT_FOUND as what never existed. */
export const findSubject = async (
  candidates: Candidates,
  backupId: string | undefined,
  wanted: Wanted,
): Promise<Candidate & { readonly subject: Subject; readonly warnings: readonly string[] }> => {
  const what = `${wanted.kind} ${JSON.stringify(wanted.name)}`;
  const searched = narrow(candidates, backupId);
  let missedBy: string | undefined;
  for (const candidate of searched) {
    const [subject, ...others] = await subjectsIn(candidate.source, wanted);
    const warnings = missedBy ? [`The newer backup ${missedBy} is incomplete, and lacks ${what}.`] : [];
    if (subject && others.length === 0) return { ...candidate, subject, warnings };
    if (findGap(candidate.manifest, wanted.kind, wanted.name, wanted.projectId))
      missedBy ??= candidate.manifest.id;
    if (!subject) continue;
    const listed = [subject, ...others]
      .slice(0, 10)
      .map(({ id, projectId }) => `${id} (project ${projectId})`);
    throw new ShoalError(
      'CONFLICT',
      `Backup ${candidate.manifest.id} has more than one ${what}. Give its id or project: ${listed.join(', ')}`,
    );
  }
  if (backupId === undefined && candidates.errors[0]) throw candidates.errors[0];
  const isIncomplete = searched[0] && gapTexts(searched[0].manifest, wanted.projectId, false).length > 0;
  const place = backupId
    ? `backup ${backupId}${isIncomplete ? ', which is incomplete' : ''}`
    : `any backup${missedBy ? `. Backup ${missedBy} is incomplete, and lacks it` : ''}`;
  throw new ShoalError('NOT_FOUND', `Cannot find ${what} in ${place}`);
};
