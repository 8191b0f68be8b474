/** A new sealed project. It takes a project's servers, volumes and networks, with all their addresses. */

import { ShoalError } from '../../../../proto/error.ts';
import { balancers } from '../../../balancer/collections.ts';
import type { BalancerRecord } from '../../../balancer/records.ts';
import { restoreBalancers } from '../../../balancer/restore-project.ts';
import type { RestoreDraft } from '../../../flow/restore-draft.ts';
import { projects } from '../../../identity/kinds.ts';
import type { ProjectRow } from '../../../identity/records.ts';
import { restoreTopology } from '../../../network/restore/restore-topology.ts';
import { openNetworkRestore } from '../../../network/restore/saved-network.ts';
import { sealRecords, standInTables } from '../../../network/restore/seal-records.ts';
import type { Destination, Selected } from '../engine.ts';
import type { Entry } from '../source/source.ts';
import { listAbsentDisks, listUncopiedGaps } from './absent-items.ts';
import { openCopy, restoreLacking } from './destination.ts';
import { clonesAtOnce } from './limits.ts';
import type { Work } from './parts.ts';
import { isFork, type SealedCopy } from './records.ts';

const createProject = async ({ parts, restore }: Work, draft: RestoreDraft): Promise<void> => {
  const { projectId: id, subject } = restore;
  const { purpose, lifetimeMs } = restore.sealed as SealedCopy;
  const [saved] = draft.take<{ row: ProjectRow | null }>(projects.table).flatMap(({ row }) => row ?? []);
  const isHere = await parts.projects.exists(subject.projectId);
  if (isFork(restore) && !isHere) throw new ShoalError('NOT_FOUND', 'The original project was deleted');
  await parts.sealedProjects.create({
    id,
    name: restore.as ?? id,
    purpose,
    description: `A sealed copy of project ${subject.projectId}`,
    ...(lifetimeMs !== undefined && { lifetimeMs }),
    originalId: subject.projectId,
    // An older host does not close the copy, and would let in the managers of the default domain.
    ...(isFork(restore) ? { membersOf: subject.projectId } : isHere && saved && { domainId: saved.domainId }),
    prepare: () => parts.shareQuota(id, isFork(restore) ? subject.projectId : null),
  });
};

/** For one attempt of a job, which `workOn` gives. */
export const sealedProject = (workOn: (selected: Selected) => Work): Destination<void> => ({
  async begin(selected) {
    const work = workOn(selected);
    const { serverIds } = work.restore.sealed as SealedCopy;
    const records = await openCopy(work, standInTables);
    const { draft, projectId } = records.source;
    await createProject(work, draft);
    sealRecords(draft, {
      projectId,
      memberSubnetIds: draft
        .list<BalancerRecord>(balancers.table)
        .flatMap(({ row }) => row.memberSubnets.map(({ subnetId }) => subnetId)),
      hasGateways: !serverIds,
      marksStandIns: work.parts.formats.has('inheritingCopies'),
    });
    work.progress('restoring the networks');
    const network = openNetworkRestore(work.parts, records);
    await restoreTopology(network);
    const restore = restoreLacking(work, network);
    const isWanted = ({ kind, id }: Entry): boolean =>
      serverIds ? kind === 'server' && serverIds.includes(id) : kind === 'server' || kind === 'volume';
    return {
      disksAtOnce: work.source.hasChunks ? clonesAtOnce : 1,
      take: async (entry) => isWanted(entry) && restore(entry),
      async end() {
        if (serverIds) return;
        // Last, because their hosts take free addresses.
        await restoreBalancers(network);
        await listAbsentDisks(work, draft);
        if (!isFork(work.restore)) await listUncopiedGaps(work);
      },
    };
  },
});
