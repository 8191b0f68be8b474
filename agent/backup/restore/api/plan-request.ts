/** Checks a request for a restore, and finds its backup and the project that gets it. */
import { ShoalError } from '../../../../proto/error.ts';
import { newUuid } from '../../../../proto/ids.ts';
import type { NewRestore } from '../../../../proto/rest/cluster/backup-restore.ts';
import type { CopyChoices } from '../../../compute/port.ts';
import type { Call } from '../../../http/frame.ts';
import { checkContainerName } from '../../../object/name.ts';
import { findEarlierCopy, requireProject } from '../running/existing.ts';
import type { RestoreParts } from '../running/parts.ts';
import { findEqual } from '../running/queue.ts';
import type { Restore } from '../running/records.ts';
import { findSubject, isOwnBackup, listCandidates, warningsOf } from '../source/find-backup.ts';
import { once } from '../source/target-error.ts';
import { ownerFor } from './authority.ts';

export const checkName = (as: string): void => {
  if (as !== as.trim() || /\p{Cc}/u.test(as) || !as.isWellFormed())
    throw new ShoalError(
      'BAD_REQUEST',
      'The new name must have no control characters, and no space at either end',
    );
};

export const checkNewName = ({ kind, as, into }: NewRestore, isAdmin: boolean): void => {
  if (as === undefined) return;
  checkName(as);
  if (kind === 'bucket') checkContainerName(as);
  if (kind === 'project' && (!isAdmin || into !== undefined || as.length > 64))
    throw new ShoalError(
      'BAD_REQUEST',
      'Only a deleted project that an admin restores takes a new name, of at most 64 characters',
    );
};

const choicesOf = ({ servers }: RestoreParts, { kind, stopped, newInstance }: NewRestore): CopyChoices => {
  if ((stopped || newInstance) && (kind === 'volume' || kind === 'bucket'))
    throw new ShoalError(
      'BAD_REQUEST',
      `Only a server can be left stopped or be a new instance, not a ${kind}`,
    );
  const choices = {
    ...(stopped && { keepsStopped: true }),
    ...(newInstance && { isNewInstance: true }),
  };
  servers.checkChoices(choices);
  return choices;
};

/** The restore that is asked for, or an equal one that has not ended. It holds the backup. */
export const planRequest = async (parts: RestoreParts, call: Call, body: NewRestore): Promise<Restore> => {
  const { kind, name, into } = body;
  const choices = choicesOf(parts, body);
  const { isAdmin, userId } = call.caller;
  const ownerId = await ownerFor(
    parts,
    call,
    kind === 'project' && !isAdmin ? { ...body, project: body.project ?? name } : body,
  );
  const candidates = await listCandidates(parts, body, call.signal);
  const { subject, manifest, targetId, archive, warnings } = await findSubject(candidates, body.backup, {
    kind,
    name,
    projectId: ownerId,
  });
  if (into === undefined && !(await isOwnBackup(parts, manifest)))
    throw new ShoalError(
      'BAD_REQUEST',
      'The backup is of another cluster. Name the project that gets it with --into',
    );
  const projectId = isAdmin && into !== undefined ? await parts.projects.idOf(into) : subject.projectId;
  const restore: Restore = {
    id: newUuid(),
    createdAtMs: parts.runtime.clock.wallMs(),
    projectId,
    userId,
    isAdmin,
    kind,
    subject,
    as: body.as ?? null,
    choices,
    backup: { targetId, clusterId: manifest.clusterId, id: manifest.id, atMs: manifest.startedAtMs },
    // The project's members read them.
    warnings: body.backup === undefined ? [...warningsOf(candidates, false), ...warnings] : [],
    end: null,
  };
  const open = await findEqual(parts.records.store.reader(), restore);
  if (open) return open;
  if (kind !== 'project') {
    await requireProject(parts, projectId);
    await findEarlierCopy(parts, restore);
  } else if (body.as !== undefined && (await parts.projects.exists(projectId)))
    throw new ShoalError(
      'CONFLICT',
      `Project ${projectId} exists. To copy it, create another project and name that with --into`,
    );
  // It may wait in the queue for hours.
  await once(() => archive.hold(manifest, { clusterId: parts.clusterId, id: restore.id }, call.signal));
  return restore;
};
