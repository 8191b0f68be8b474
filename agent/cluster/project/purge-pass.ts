/**
 * One pass over what a deleted project owns. It keeps no state: the next pass, on any host, lists what is left and
 * goes on. A kind that is still being deleted ends the pass, because the later kinds may be in its use. A resource that
 * refuses does not, so that as much as possible goes.
 */
import { asShoalError } from '../../../proto/error.ts';
import type { KindCount, PurgePass, ResourceGroup } from '../../../proto/rest/cluster/project.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Owned, OwnedKind, Purge } from '../../flow/project-resources.ts';
import type { Log } from '../../runtime/ports.ts';
import { itemsShownMax, removalsInFlightMax } from './limits.ts';

/** Without settings, and without the kinds of which it has none. */
export const listResources = async (
  kinds: readonly OwnedKind[],
  projectId: string,
): Promise<ResourceGroup[]> => {
  const groups = kinds
    .filter(({ isSetting }) => !isSetting)
    .map(async ({ kind, list }) => {
      const owned = await list(projectId);
      const items = owned.slice(0, itemsShownMax).map(({ id, name }) => ({ id, name: name ?? '' }));
      return { kind, count: owned.length, items };
    });
  return (await Promise.all(groups)).filter(({ count }) => count > 0);
};

export const runPurgePass = async (
  log: Log,
  kinds: readonly OwnedKind[],
  asked: Omit<Purge, 'progressed'>,
): Promise<PurgePass> => {
  const { projectId, signal } = asked;
  const failures: string[] = [];
  const remaining: KindCount[] = [];
  let [hasProgressed, isWaiting] = [false, false];
  const progressed = (): void => {
    hasProgressed = true;
  };

  /** False if it refused for a reason that will not pass by itself. */
  const tryToRemove = async ({ kind, remove }: OwnedKind, { id, name }: Owned): Promise<boolean> => {
    try {
      if (!signal.aborted) await remove(id, { ...asked, progressed });
      return true;
    } catch (thrown) {
      const { code, message, retryable } = asShoalError(thrown);
      if (code === 'NOT_FOUND' || thrown === signal.reason) return true;
      if (code === 'INTERNAL') log.error('Cannot purge a resource', { kind, id, error: thrown });
      failures.push(`Cannot delete ${kind} ${name ? `${JSON.stringify(name)} (${id})` : id}: ${message}`);
      return retryable;
    }
  };

  for (const kind of kinds) {
    let left = await kind.list(projectId);
    if (left.length > 0 && !isWaiting) {
      const before = left;
      const isUnderWay = await mapLimit(before, removalsInFlightMax, (item) => tryToRemove(kind, item));
      const refused = new Set(before.filter((_, at) => !isUnderWay[at]).map(({ id }) => id));
      left = await kind.list(projectId);
      if (left.length < before.length) progressed();
      isWaiting = left.some(({ id }) => !refused.has(id));
    }
    if (left.length > 0) remaining.push({ kind: kind.kind, count: left.length });
  }
  // Only a pass that finds nothing is the last: a request in flight may have added to a kind that was already passed.
  const isDone = remaining.length === 0 && !hasProgressed;
  return { isDone, hasProgressed, isWaiting, remaining, failures: failures.slice(0, itemsShownMax) };
};
