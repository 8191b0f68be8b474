/**
 * Does a project still exist, and is it enabled? Requests without a token ask this, and they must neither fail nor
 * wait while identity's records have no quorum. So one failed read makes the last known answer count, and further
 * reads run in the background until one succeeds.
 */
import { boundedMap } from '../base/bounded-map.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Directory } from './directory.ts';
import { cacheEntriesMax, freshMs, standingWaitMs } from './limits.ts';

/** `none`: it never was a project, like an object store account that a reseller made up. */
export type ProjectStanding = 'active' | 'disabled' | 'deleted' | 'none';

/** Never throws. */
export type StandingOf = (projectId: string) => Promise<ProjectStanding>;

/** A disabled project counts too, because its members can no longer take back what they have published. */
export const isSuspended = (standing: ProjectStanding): boolean =>
  standing === 'disabled' || standing === 'deleted';

/** Identity has given every project an id of this form. Releases before format 5 kept no trace of a deleted one. */
export const isProjectId = (id: string): boolean => /^[\da-f]{32}$/.test(id);

interface Entry {
  standing: ProjectStanding;
  askedAtMs: number;
  /** `Directory.changes` when it was asked. */
  changes: number;
  /** The last read failed or is overdue. */
  isUnsure: boolean;
  /** Resolves when the read has ended or is overdue. */
  reading?: Promise<void> | undefined;
}

export const openProjectStanding = (
  { clock, timers }: Pick<Runtime, 'clock' | 'timers'>,
  { recent, changes }: Pick<Directory, 'recent' | 'changes'>,
): StandingOf => {
  const entries = boundedMap<string, Entry>(cacheEntriesMax);

  const read = async (id: string): Promise<ProjectStanding> => {
    const project = await recent.project.get(id);
    if (!project) return 'deleted';
    return project.enabled && (await recent.domain.get(project.domainId))?.enabled ? 'active' : 'disabled';
  };

  const refresh = (id: string, entry: Entry): void => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const settle = (isUnsure: boolean): void => {
      entry.isUnsure = isUnsure;
      resolve();
    };
    const cancel = timers.after(standingWaitMs, () => settle(true));
    Object.assign(entry, { askedAtMs: clock.monotonicMs(), changes: changes(), reading: promise });
    void read(id)
      .then(
        (standing) => {
          entry.standing = standing;
          settle(false);
        },
        () => settle(true),
      )
      .finally(() => {
        cancel();
        entry.reading = undefined;
      });
  };

  return async (id) => {
    if (!isProjectId(id)) return 'none';
    const entry = entries.get(id) ?? { standing: 'active', askedAtMs: 0, changes: -1, isUnsure: false };
    entries.set(id, entry);
    const isOutdated = entry.changes !== changes() || clock.monotonicMs() - entry.askedAtMs >= freshMs;
    if (isOutdated && !entry.reading) refresh(id, entry);
    if (!entry.isUnsure) await entry.reading;
    return entry.standing;
  };
};
