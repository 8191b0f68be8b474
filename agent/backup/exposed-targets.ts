/**
 * A backup contains the cluster's keys, and every host knows the targets' credentials and recovery keys. A rotation
 * therefore pauses each target that a removed host knows, until the operator replaces or resumes it.
 */
import { hasCode, ShoalError } from '../../proto/error.ts';
import { removedAfter } from '../peer/roster/removed-hosts.ts';
import type { OwnRoster } from '../peer/roster/roster.ts';
import type { Target } from './port.ts';
import type { TargetRecords } from './targets.ts';

const hostsNamedMax = 10;

export const pauseExposed = async (
  targets: TargetRecords,
  roster: Pick<OwnRoster, 'tale' | 'position'>,
): Promise<void> => {
  for (const target of await targets.list()) {
    const removed = removedAfter(roster, target.rosterVersion ?? 0);
    if (removed.length === 0) continue;
    const rosterVersion = roster.position().version;
    const pause = (current: Target): Target => ({
      ...current,
      isPaused: true,
      rosterVersion,
      exposedTo: [...new Set([...(current.exposedTo ?? []), ...removed])].slice(-hostsNamedMax),
    });
    await targets.change(target, pause).catch((error: unknown) => {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
    });
  }
};

/** Throws CONFLICT if the target must not get the keys. */
export const requireUnexposed = (target: Target | undefined): void => {
  if (!target?.exposedTo) return;
  throw new ShoalError(
    'CONFLICT',
    `Cannot back up to "${target.name}": removed hosts (${target.exposedTo.join(', ')}) could read the rotated keys there. ` +
      `Replace the target, or if they are no risk, run "shoal backup target set ${target.name} --resume"`,
    { details: { isOfTarget: true } },
  );
};
