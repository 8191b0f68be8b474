/**
 * Finds what deleted projects have left, for health. A health check reads only memory.
 *
 *   every host    looks among the owners of its own partitions for deleted projects without a note
 *   one host      counts the resources of each noted project, and forgets those that have none
 */

import { isDeepStrictEqual } from 'node:util';
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import { countsText } from '../../../proto/project-purge.ts';
import type { ProjectResources } from '../../flow/project-resources.ts';
import type { DeletedProjectRow, DeletedProjects } from '../../identity/deleted-projects.ts';
import type { StandingOf } from '../../identity/project-standing.ts';
import { earliestMs } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { startReconciler } from '../../runtime/reconciler.ts';
import { countPeriodMs, countsMax, itemsShownMax, noteKeptMs, searchPeriodMs } from './limits.ts';
import { listResources } from './purge-pass.ts';

interface LeftoverParts {
  readonly runtime: Runtime;
  readonly deleted: DeletedProjects;
  readonly standingOf: StandingOf;
  readonly services: readonly ProjectResources[];
  /** True on one host. */
  isCounter(): boolean;
}

export interface Leftovers {
  findings(): CheckResult[];
  /** Once the tables can be read. */
  start(): void;
  stop(): Promise<void>;
}

const findingOf = ({ id, name, left }: DeletedProjectRow): CheckResult =>
  clusterFinding(
    'PROJECT_LEFTOVERS',
    `Deleted project ${name === null ? id : `${JSON.stringify(name)} (${id})`} left ${countsText(left)}. Run "shoal project delete ${id} --purge"`,
    { type: 'project', id, ...(name !== null && { name }) },
  );

export const watchLeftovers = ({
  runtime,
  deleted,
  standingOf,
  services,
  isCounter,
}: LeftoverParts): Leftovers => {
  const { clock, log } = runtime;
  const kinds = services.flatMap((service) => service.kinds);
  let noted: readonly DeletedProjectRow[] = [];
  const countedAtMs = new Map<string, number>();
  let reconcilers: ReturnType<typeof startReconciler>[] = [];

  /** Resolves with the note as it is afterwards. */
  const count = async (row: DeletedProjectRow): Promise<DeletedProjectRow> => {
    countedAtMs.set(row.id, clock.monotonicMs());
    const groups = (await deleted.isDeleted(row.id)) ? await listResources(kinds, row.id) : [];
    const left = groups.map(({ kind, count }) => ({ kind, count }));
    if (left.length === 0 && earliestMs(clock) - row.atMs > noteKeptMs) await deleted.forget(row.id);
    else if (!isDeepStrictEqual(left, row.left)) await deleted.setLeft(row.id, left);
    return { ...row, left };
  };

  const countDue = async (signal: AbortSignal): Promise<void> => {
    const rows = new Map((isCounter() ? await deleted.list() : []).map((row) => [row.id, row]));
    for (const id of countedAtMs.keys()) if (!rows.has(id)) countedAtMs.delete(id);
    const nowMs = clock.monotonicMs();
    const ageOf = ({ id }: DeletedProjectRow): number =>
      nowMs - (countedAtMs.get(id) ?? -Number.MAX_SAFE_INTEGER);
    const due = [...rows.values()]
      .filter((row) => ageOf(row) >= countPeriodMs)
      .sort((a, b) => ageOf(b) - ageOf(a));
    for (const row of due.slice(0, countsMax)) {
      signal.throwIfAborted();
      // One project without a quorum must not hide the others.
      await count(row).then(
        (counted) => rows.set(row.id, counted),
        (error: unknown) => log.debug('Cannot count what a deleted project left', { project: row.id, error }),
      );
    }
    noted = [...rows.values()].filter(({ left }) => left.length > 0);
  };

  const search = async (signal: AbortSignal): Promise<void> => {
    const seen = new Set<string>();
    for (const service of services)
      for await (const id of service.owners?.() ?? []) {
        signal.throwIfAborted();
        if (seen.has(id)) continue;
        seen.add(id);
        if ((await standingOf(id)) !== 'deleted' || (await deleted.get(id))) continue;
        if ((await listResources(kinds, id)).length === 0) continue;
        await deleted.note(id, null);
        deleted.announce(id);
      }
  };

  deleted.onAnnounced((id) => {
    countedAtMs.delete(id);
    reconcilers[0]?.poke();
  });

  return {
    findings() {
      const more = noted.length - itemsShownMax;
      const text = `${more} more deleted projects left resources. The panel lists them under Projects`;
      return [
        ...noted.slice(0, itemsShownMax).map(findingOf),
        ...(more > 0 ? [clusterFinding('PROJECT_LEFTOVERS', text)] : []),
      ];
    },
    start() {
      if (reconcilers.length > 0) return;
      reconcilers = [
        startReconciler(
          { runtime, reconcile: countDue },
          { name: 'deleted projects', periodMs: countPeriodMs },
        ),
        startReconciler({ runtime, reconcile: search }, { name: 'owner search', periodMs: searchPeriodMs }),
      ];
    },
    stop: async () => void (await Promise.all(reconcilers.map((reconciler) => reconciler.stop()))),
  };
};
