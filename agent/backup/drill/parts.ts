/** What drills work with. */
import type { UsableStorage } from '../../../proto/usable-storage.ts';
import { type Compute, drillCheckOf, type Guests, type Server } from '../../compute/port.ts';
import type { Rows } from '../../table/port.ts';
import type { Store } from '../../table/transaction/port.ts';
import type { Archives } from '../port.ts';
import type { RestoreParts } from '../restore/running/parts.ts';

export interface DrillParts extends RestoreParts, Pick<Compute, 'whyNoSpareRoom'> {
  readonly archives: RestoreParts['archives'] & Pick<Archives, 'newestId'>;
  readonly guests: Pick<Guests, 'answers' | 'consoleLog' | 'screenshot'>;
  readonly store: Store;
  storage(): UsableStorage;
  /** By server and target. */
  readonly screens: Rows<{ readonly png: Uint8Array }>;
}

/** Those of `servers` that backups hold, unless their owner has opted out. */
export const drillable = async (
  { sealedProjects }: DrillParts,
  servers: AsyncIterable<Server> | Iterable<Server>,
): Promise<Pick<Server, 'id' | 'name' | 'projectId'>[]> => {
  const found = [];
  for await (const server of servers) {
    const { id, name, projectId, launchedAtMs, wanted } = server;
    if (launchedAtMs !== null && wanted !== 'deleted' && drillCheckOf(server) !== 'false')
      found.push({ id, name, projectId });
  }
  // After the servers, because a project is sealed before it has any.
  const sealedIds = new Set((await sealedProjects.list()).map(({ projectId }) => projectId));
  return found.filter(({ projectId }) => !sealedIds.has(projectId));
};
