/** The API that lists what a backup holds, and gives one file or object of it. */
import { ShoalError } from '../../../../proto/error.ts';
import { type BackupChoice, backupRestoreRoutes } from '../../../../proto/rest/cluster/backup-restore.ts';
import { savedFileRoutes } from '../../../../proto/rest/cluster/saved-file.ts';
import type { Api } from '../../../http/frame.ts';
import { fileAnswer } from '../../../rewind/files/file-answer.ts';
import type { FilePiece } from '../../../rewind/port.ts';
import { readSaved } from '../files/read-saved.ts';
import type { RestoreParts } from '../running/parts.ts';
import { findSubject, holdingServer, listCandidates, narrow, warningsOf } from '../source/find-backup.ts';
import { ownerFor, requireRole } from './authority.ts';
import type { Lookups } from './lookups.ts';

export const serveContents = (parts: RestoreParts, http: Api, { lookUp, rethrow }: Lookups): void => {
  http.serve(backupRestoreRoutes.listBackupContents, async (call) => {
    requireRole(call, 'project');
    const choice: BackupChoice = Object.fromEntries(call.query);
    const projectId = await ownerFor(parts, call, choice);
    return lookUp(call, async () => {
      const listed = await listCandidates(parts, choice, call.signal);
      const serverId = call.query.get('server');
      const candidates = serverId === null ? listed : await holdingServer(listed, serverId, projectId);
      const source = narrow(candidates, choice.backup)[0]?.source;
      const items = ((await source?.entries(projectId)) ?? []).flatMap(({ kind, id, name, projectId }) =>
        kind === 'records' || kind === 'snapshot' ? [] : { kind, id, name, projectId },
      );
      // Those that a standby has fetched are at the target too.
      const starts = new Map(candidates.all.map(({ manifest }) => [manifest.id, manifest.startedAtMs]));
      const backups = [...starts].map(([id, startedAtMs]) => ({ id, startedAtMs }));
      return {
        body: {
          backups,
          backup: source?.manifest.id ?? null,
          items,
          warnings: warningsOf(candidates, call.caller.isAdmin),
        },
      };
    });
  });

  http.serve(savedFileRoutes.backup, async (call) => {
    requireRole(call, 'member');
    const { body, caller, signal } = call;
    const { kind, name, path } = body;
    if (kind === 'bucket' && body.filesystem !== undefined)
      throw new ShoalError('BAD_REQUEST', 'A bucket has no file systems');
    const projectId = await ownerFor(parts, call, body);
    const candidates = await lookUp(call, () => listCandidates(parts, body, signal));
    const { source, subject } = await lookUp(call, () =>
      findSubject(candidates, body.backup, { kind, name, projectId }),
    );
    const { id, startedAtMs } = source.manifest;
    call.record(
      'backup.get_file',
      subject.id,
      { kind, backup: id, project: subject.projectId, path },
      'accepted',
    );
    async function* pieces(): AsyncGenerator<FilePiece> {
      if (body.backup === undefined)
        for (const note of warningsOf(candidates, caller.isAdmin)) yield { note };
      try {
        yield* readSaved(parts, source, { ...subject, kind }, body, signal);
      } catch (error) {
        rethrow(error, caller.isAdmin);
      }
    }
    return fileAnswer(parts.runtime, caller, { name: `backup ${id}`, atMs: startedAtMs }, pieces());
  });
};
