/** What the newest backup at a target has of a server, and whether the cluster can store a copy of that. */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import { type Server, volumesOf } from '../../compute/port.ts';
import type { Manifest } from '../archive/port.ts';
import type { ServerItem } from '../items.ts';
import type { Target } from '../port.ts';
import { openSource } from '../restore/source/archive-source.ts';
import { findGap } from '../restore/source/gaps.ts';
import { readItem } from '../restore/source/saved-item.ts';
import { findEntry } from '../restore/source/source.ts';
import { once } from '../restore/source/target-error.ts';
import { storedBytes } from '../run/chunk-sender.ts';
import type { DrillParts } from './parts.ts';

/**
 * Throws TargetError, DAMAGED, and NOT_FOUND if the server is newer than the backup. `id` is the newest by the cluster's own record: in the
 * target's listing, an older backup would stand in for one that is lost.
 */
export const surveyBackup = async (
  { archives, clusterId }: DrillParts,
  target: Target,
  id: string,
  server: Server,
  signal: AbortSignal,
): Promise<{ readonly manifest: Manifest; readonly item: ServerItem; readonly totalBytes: number }> => {
  const archive = await once(() => archives.open(target, signal));
  const manifest = await once(() =>
    archive.backup(clusterId, id, signal).catch(async (error: unknown) => {
      // An older one may have expired a moment ago.
      const isLost =
        hasCode(error, 'NOT_FOUND') && error.details?.backupId && (await archives.newestId(target)) === id;
      throw isLost ? new ShoalError('DAMAGED', error.message) : error;
    }),
  );
  const entries = await openSource(archive, manifest, once, signal).entries(server.projectId);
  const entry = findEntry(entries, 'server', server.id);
  if (findGap(manifest, 'server', server.id, server.projectId))
    throw new ShoalError('DAMAGED', 'The newest backup is incomplete: it could not capture the server');
  if (!entry) throw new ShoalError('NOT_FOUND', 'The newest backup does not have the server');
  const item = await readItem<ServerItem>(entry);
  const volumes = volumesOf(item.server.record).flatMap(({ volumeId, role }) => {
    const volume = findEntry(entries, 'volume', volumeId);
    if (!volume && role === 'root') throw new ShoalError('DAMAGED', 'The backup lacks its root volume');
    return volume ?? [];
  });
  let totalBytes = 0;
  for (const each of [entry, ...volumes])
    for await (const chunk of each.chunks()) totalBytes += storedBytes(chunk);
  return { manifest, item, totalBytes };
};
