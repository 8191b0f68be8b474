/** Notices containers that were deleted while the agent runs. Otherwise only a read or the scrub would, perhaps weeks later. */
import type { ChunkId } from '../../../proto/ids.ts';
import type { Home } from './copies.ts';
import { dropLostContainers, type RecoveryParts } from './recover.ts';

/**
 * Takes them out of the index as a start does, so the next start indexes one that was put back. Call it where no
 * compaction of the directory runs. Resolves with the chunks that they held.
 */
export const dropDeletedContainers = async (parts: RecoveryParts, home: Home): Promise<ChunkId[]> => {
  const { index, copies } = parts;
  const { directory } = home;
  const known = [...index.usages].flatMap(([container, { chunks }]) =>
    chunks > 0 && container !== home.singles && copies.homeOf.get(container) === home ? container : [],
  );
  if (known.length === 0 || directory.retired !== undefined) return [];
  const deleted = new Set<string>();
  // If the whole disk is gone, this retires the directory, whose chunks may come back.
  for (const container of new Set(known).difference(
    new Set(await directory.containers.list({ syncs: false })),
  ))
    if ((await directory.containers.sizeOf(container)) === undefined) deleted.add(container);
  if (deleted.size === 0 || directory.retired !== undefined) return [];
  const lost: ChunkId[] = [];
  for await (const { name, location } of index.entries())
    if (deleted.has(location.container)) lost.push(name);
  for (const container of deleted) if (home.appender.close(container)) copies.forget(container);
  await dropLostContainers(parts);
  return lost;
};
