/** The API that lists what a backup holds, and gives one file or object of it. */

import { type CopyResult, missingNote, resultOf } from '../../../../proto/copy-result.ts';
import { ShoalError } from '../../../../proto/error.ts';
import { type BackupChoice, backupRestoreRoutes } from '../../../../proto/rest/cluster/backup-restore.ts';
import { savedFileRoutes } from '../../../../proto/rest/cluster/saved-file.ts';
import type { Api } from '../../../http/frame.ts';
import { fileAnswer } from '../../../rewind/files/file-answer.ts';
import type { FilePiece } from '../../../rewind/port.ts';
import { recordStream } from '../../../rewind/stream-frames.ts';
import { readSaved } from '../files/read-saved.ts';
import type { RestoreParts } from '../running/parts.ts';
import { findSubject, holdingServer, listCandidates, narrow, warningsOf } from '../source/find-backup.ts';
import { type Gap, gapTexts, parseGap } from '../source/gaps.ts';
import type { Entry, Source } from '../source/source.ts';
import { ownerFor, requireRole } from './authority.ts';
import type { Lookups } from './lookups.ts';

const contentsResult = (
  { manifest }: Source,
  items: readonly Pick<Entry, 'kind' | 'id' | 'projectId'>[],
  projectId: string | undefined,
  isAdmin: boolean,
): CopyResult => {
  const keyOf = (item: Pick<Gap, 'kind' | 'id' | 'projectId'>): string =>
    `${item.projectId}/${item.kind}/${item.id}`;
  const missed = new Set(manifest.warnings.flatMap((text) => parseGap(text) ?? []).map(keyOf));
  return resultOf([
    ...items.flatMap((item) => (missed.has(keyOf(item)) ? [] : { countsAs: item.kind, notes: [] })),
    { notes: gapTexts(manifest, projectId, isAdmin).map(missingNote) },
  ]);
};

export const serveContents = (parts: RestoreParts, http: Api, { lookUp, rethrow }: Lookups): void => {
  http.serve(backupRestoreRoutes.listBackupContents, async (call) => {
    requireRole(call, 'project');
    const { isAdmin } = call.caller;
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
      const manifests = new Map(candidates.all.map(({ manifest }) => [manifest.id, manifest]));
      const backups = [...manifests.values()].map((manifest) => ({
        id: manifest.id,
        startedAtMs: manifest.startedAtMs,
        isComplete: gapTexts(manifest, projectId, isAdmin).length === 0,
      }));
      const result = source && contentsResult(source, items, projectId, isAdmin);
      const warnings = [
        ...warningsOf(candidates, isAdmin),
        ...(result?.isComplete === false ? [`Backup ${source?.manifest.id} is incomplete.`] : []),
      ];
      return {
        body: { backups, backup: source?.manifest.id ?? null, items, warnings, ...(result && { result }) },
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
    const { source, subject, warnings } = await lookUp(call, () =>
      findSubject(candidates, body.backup, { kind, name, projectId }),
    );
    const { id, startedAtMs } = source.manifest;
    const recordResult = recordStream(call, 'backup.get_file', subject.id, {
      kind,
      backup: id,
      project: subject.projectId,
      path,
    });
    async function* pieces(): AsyncGenerator<FilePiece> {
      if (body.backup === undefined)
        for (const note of [...warningsOf(candidates, caller.isAdmin), ...warnings]) yield { note };
      try {
        yield* readSaved(parts, source, { ...subject, kind }, body, signal);
      } catch (error) {
        rethrow(error, caller.isAdmin);
      }
    }
    return fileAnswer(
      parts.runtime,
      call,
      { name: `backup ${id}`, atMs: startedAtMs },
      pieces(),
      recordResult,
    );
  });
};
