/** A pin is written before the backup's entry is read, and prune marks the entry before it reads the pins. So one sees the other. */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { type Catalog, knownOf } from './catalog.ts';
import type { Manifest } from './port.ts';

/** `read` fetches the manifest. Throws NOT_FOUND, and CONFLICT if the backup is being deleted. Other errors may leave it pinned. */
export const pinBackup = async (catalog: Catalog, read: () => Promise<Manifest>): Promise<void> => {
  const { id } = await read();
  const wasPinned = (await catalog.pins()).includes(id);
  await catalog.setPinned(id, true);
  try {
    if ((await catalog.get(id))?.isExpiring)
      throw new ShoalError('CONFLICT', `Cannot pin backup ${id}: it has expired, and is being deleted`);
    await catalog.add(knownOf(await read()));
  } catch (thrown) {
    if (!wasPinned && hasCode(thrown, 'CONFLICT', 'NOT_FOUND')) await catalog.setPinned(id, false);
    throw thrown;
  }
};
