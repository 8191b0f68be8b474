/** The API of restores into the running cluster. */

import { ShoalError } from '../../../../proto/error.ts';
import { backupRestoreRoutes, type ShownRestore } from '../../../../proto/rest/cluster/backup-restore.ts';
import { isUuid } from '../../../base/uuid.ts';
import type { Api, Call } from '../../../http/frame.ts';
import { oldestFirst } from '../../../table/transaction/collection.ts';
import type { RestoreParts } from '../running/parts.ts';
import { enqueue, forgetOld } from '../running/queue.ts';
import { cancel, jobs, listedIn, type Restore, restores } from '../running/records.ts';
import { listedRestore, shownRestore } from '../running/shown-restore.ts';
import { requireRole } from './authority.ts';
import { openLookups } from './lookups.ts';
import { startFork } from './plan-fork.ts';
import { checkName, checkNewName, planRequest } from './plan-request.ts';
import { serveContents } from './serve-contents.ts';

export const serveRestores = (parts: RestoreParts, http: Api): void => {
  const { formats, records } = parts;
  const { store } = records;
  const lookups = openLookups(parts);
  serveContents(parts, http, lookups);

  const requireRestore = async ({ caller, params: { id = '' } }: Call): Promise<Restore> => {
    const found = isUuid(id) && formats.has('backups') ? await restores.get(store.reader(), id) : undefined;
    if (found && (caller.isAdmin || listedIn(found) === caller.projectId)) return found;
    throw new ShoalError('NOT_FOUND', `There is no restore ${JSON.stringify(id)}`);
  };

  const shown = async (
    { caller: { isAdmin } }: Call,
    restore: Restore,
  ): Promise<{ body: { restore: ShownRestore } }> => {
    const [items, job] = [await records.itemsOf(restore.id), await jobs.get(store.reader(), restore.id)];
    return { body: { restore: shownRestore(restore, job, items, isAdmin) } };
  };

  http.serve(backupRestoreRoutes.startRestore, async (call) => {
    requireRole(call, 'member');
    checkNewName(call.body, call.caller.isAdmin);
    const restore = await lookups.lookUp(call, async () => {
      const planned = await planRequest(parts, call, call.body);
      await forgetOld(records, planned.projectId);
      return enqueue(records, planned);
    });
    const { id, kind, subject, backup, projectId } = restore;
    call.record(
      'backup.restore',
      subject.id,
      { restore: id, kind, backup: backup.id, project: projectId },
      'accepted',
    );
    return shown(call, restore);
  });

  http.serve(backupRestoreRoutes.forkProject, async (call) => {
    requireRole(call, 'member');
    checkName(call.body.as);
    const restore = await lookups.lookUp(call, () => startFork(parts, call, call.body));
    const { id, subject, projectId, as } = restore;
    call.record('project.fork', subject.id, { restore: id, project: projectId, name: as }, 'accepted');
    return shown(call, restore);
  });

  http.serve(backupRestoreRoutes.listRestores, async (call) => {
    requireRole(call, 'project');
    if (!formats.has('backups')) return { body: { restores: [] } };
    const [{ isAdmin, projectId }, reader] = [call.caller, store.reader()];
    const found = await (isAdmin ? restores.all(reader) : restores.find(reader, 'project', projectId));
    const viewOf = async (restore: Restore): Promise<ShownRestore> =>
      listedRestore(restore, restore.end ? undefined : await jobs.get(reader, restore.id), isAdmin);
    return { body: { restores: await Promise.all(found.sort(oldestFirst).reverse().map(viewOf)) } };
  });

  http.serve(backupRestoreRoutes.showRestore, async (call) => {
    requireRole(call, 'project');
    return shown(call, await requireRestore(call));
  });

  http.serve(backupRestoreRoutes.cancelRestore, async (call) => {
    requireRole(call, 'member');
    const restore = await requireRestore(call);
    if (await store.transact(restore.id, (tx) => cancel(tx, restore.id)))
      call.record('backup.cancel_restore', restore.id);
    return shown(call, restore);
  });
};
