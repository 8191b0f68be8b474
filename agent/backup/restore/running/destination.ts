/** A project of the running cluster. It takes one server, volume or bucket, or all that it lacks, under new ids. */

import { restoreBalancers } from '../../../balancer/restore-project.ts';
import { serverKind } from '../../../compute/port.ts';
import { RecordCopy } from '../../../flow/copy-records.ts';
import type { RestoreDraft } from '../../../flow/restore-draft.ts';
import { exists, type Outcome, omitted } from '../../../flow/restoring.ts';
import { grants, projects } from '../../../identity/kinds.ts';
import type { ProjectRow } from '../../../identity/records.ts';
import { copyImage, imagesInOrder } from '../../../image/copy-image.ts';
import { type ImageRow, imageKind } from '../../../image/records.ts';
import { networks } from '../../../network/model/collections.ts';
import { restoreTopology } from '../../../network/restore/restore-topology.ts';
import { type NetworkRestore, openNetworkRestore } from '../../../network/restore/saved-network.ts';
import { volumes } from '../../../volume/model/collections.ts';
import type { VolumeItem } from '../../items.ts';
import type { Destination, Receiver, Selected } from '../engine.ts';
import { bucketKey } from '../source/saved-bucket.ts';
import { readItem } from '../source/saved-item.ts';
import type { Entry } from '../source/source.ts';
import { listAbsentBuckets, listAbsentDisks, listAbsentSnapshots } from './absent-items.ts';
import { findEarlierCopy, partialCopy, requireProject, unlessOwned } from './existing.ts';
import type { Work } from './parts.ts';
import { copyKey, itemKey } from './records.ts';
import { restoreBucket } from './restore-bucket.ts';
import { restoreServer } from './restore-server.ts';
import { restoreSnapshot, restoreVolume } from './restore-volume.ts';
import { findOwned } from './settle.ts';

/** Reads the selected records, to be copied into the restore's project. */
export const openCopy = async (work: Work, wholeTables?: readonly string[]): Promise<RecordCopy> => {
  const { parts, restore, kinds } = work;
  return new RecordCopy(
    { draft: await work.readRecords(wholeTables), projectId: restore.subject.projectId, kinds },
    {
      restoring: work,
      stores: { [networks.store]: parts.network, [volumes.store]: parts.volumes.store },
      owns: async (table, id) =>
        [serverKind.table, imageKind.table].includes(table) &&
        !!(await findOwned(parts, work.projectId, table, id)),
    },
  );
};

const restoreOne = async (work: Work, entry: Entry): Promise<unknown> => {
  const { parts, restore } = work;
  const saved = entry.kind === 'bucket' ? { ...entry, id: bucketKey(entry) } : entry;
  const earlierId = await findEarlierCopy(parts, restore);
  if (earlierId)
    return work.item(entry.kind, saved, async () => exists(earlierId, 'It was restored before.'));
  if (entry.kind === 'bucket') return restoreBucket(work, entry, restore.as);
  if (entry.kind === 'volume') return restoreVolume(work, entry, restore.as);
  const records = await openCopy(work);
  return restoreServer(work, openNetworkRestore(parts, records), entry, restore.as);
};

const restoreImages = async (work: Work, draft: RestoreDraft): Promise<void> => {
  const records = work.entries.find(({ kind }) => kind === 'records');
  if (!records) return;
  const readChunk = records.chunkReader();
  const manifests = draft.list('image-manifest');
  for (const image of imagesInOrder(draft.take<ImageRow>(imageKind.table))) {
    const copy = copyImage(work.parts.images, work, image, manifests);
    await unlessOwned(work, 'image', image, () =>
      typeof copy === 'string'
        ? work.item('image', image, async () => omitted(copy))
        : work.build('image', image, image.name ?? '', async ({ id, notes, making }) => {
            work.progress(`copying image ${image.name ?? image.id}`, image.data?.bytes);
            await making({ kind: 'image', ids: [id] });
            await copy(id, notes, (piece) => readChunk(piece).finally(() => work.advance(piece.length)));
          }),
    );
  }
};

/** Restores each entry that the project lacks. */
export const restoreLacking = (work: Work, network: NetworkRestore): Receiver<void>['take'] => {
  const failedServers = new Set<string | null>();
  const server = async (entry: Entry): Promise<void> => {
    const { status } = await unlessOwned(work, 'server', entry, () =>
      restoreServer(work, network, entry, null),
    );
    const listed = await work.parts.records.items.get(work.restore.id, itemKey(entry));
    // Another try cannot help a damaged server, and its volumes may be intact.
    if (status === 'failed' && listed?.failure?.code !== 'DAMAGED') failedServers.add(entry.id);
  };
  const volume = (entry: Entry): Promise<Outcome> =>
    unlessOwned(work, 'volume', entry, async () =>
      // The next try at its server would make a second copy.
      failedServers.size > 0 &&
      failedServers.has((await readItem<VolumeItem>(entry).catch(() => undefined))?.serverId ?? null)
        ? work.item('volume', entry, async () => omitted('It comes with its server, which was not restored.'))
        : restoreVolume(work, entry, null),
    );
  const bucket = async (entry: Entry): Promise<Outcome> => {
    const found = await work.parts.objects.containers.find(work.projectId, entry.name);
    if (!found) return restoreBucket(work, entry, null);
    return work.item('bucket', { ...entry, id: bucketKey(entry) }, async () => {
      const copy = await work.parts.records.copies.get(work.projectId, copyKey(bucketKey(entry)));
      if (copy?.isPartial && copy.id === found.id) throw partialCopy(entry.name);
      return exists(found.id);
    });
  };
  return (entry) =>
    entry.kind === 'snapshot'
      ? unlessOwned(work, 'snapshot', entry, () => restoreSnapshot(work, entry))
      : (entry.kind === 'server' ? server : entry.kind === 'volume' ? volume : bucket)(entry);
};

/** Takes nothing. Others take one entry at a time, because only one disk's copy can resume. */
const idle: Receiver<void> = { disksAtOnce: 1, async take() {}, async end() {} };

const beginProject = async (work: Work): Promise<Receiver<void>> => {
  const { parts, restore, projectId } = work;
  const records = await openCopy(work);
  const { draft } = records.source;
  const [row] = draft.take<{ row: ProjectRow | null }>(projects.table).flatMap((slot) => slot.row ?? []);
  if (row && work.isHome && work.isAdmin) {
    const revive = (): Promise<Outcome> => parts.projects.revive(row, draft.list(grants.table), restore.as);
    if ((await work.item('project', row, revive)).status === 'failed') return idle;
  }
  await requireProject(parts, projectId);
  work.progress('restoring the networks');
  const network = openNetworkRestore(parts, records);
  await restoreTopology(network);
  await restoreBalancers(network);
  await restoreImages(work, draft);
  return {
    ...idle,
    take: restoreLacking(work, network),
    async end() {
      await records.copyOthers();
      await listAbsentDisks(work, draft);
      await listAbsentSnapshots(work, draft);
      await listAbsentBuckets(work, draft);
    },
  };
};

/** For one attempt of a job, which `workOn` gives. */
export const runningCluster = (workOn: (selected: Selected) => Work): Destination<void> => ({
  async begin(selected) {
    const work = workOn(selected);
    if (work.restore.kind === 'project') return beginProject(work);
    await requireProject(work.parts, work.projectId);
    return { ...idle, take: (entry) => restoreOne(work, entry) };
  },
});
