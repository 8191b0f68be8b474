/** Removes everything that the cluster stores for a deleted server. Any host may do it, any number of times. */
import { bootKey, indexPartition, type Records, type Server } from '../records.ts';
import type { BaseImages } from './base-images.ts';
import { type Ports, releasePorts } from './server-ports.ts';

export interface PurgeParts {
  readonly records: Records;
  readonly ports: Ports;
  readonly baseImages: BaseImages;
}

/**
 * The ports go before the record, so that a client who sees the server gone can delete its network.
 * The index row goes last, because the sweeper finds an interrupted purge through it.
 */
export const purgeServer = async (
  { records, ports, baseImages }: PurgeParts,
  { id, projectId, host }: Pick<Server, 'id' | 'projectId' | 'host'>,
): Promise<void> => {
  await releasePorts(ports, id);
  await baseImages.release(id);
  await records.boots.delete(id, bootKey);
  if (host !== null) await records.byHost.delete(host, id);
  await records.servers.change(projectId, id, () => undefined);
  await records.index.delete(indexPartition(id), id);
};
