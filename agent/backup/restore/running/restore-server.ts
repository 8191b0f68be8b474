/** One server with its disks, its volumes and its ports. */

import { ShoalError } from '../../../../proto/error.ts';
import { newUuid } from '../../../../proto/ids.ts';
import {
  asDrillCopy,
  findVolume,
  newInstanceNotes,
  type SavedNic,
  type Server,
  volumesOf,
} from '../../../compute/port.ts';
import type { Outcome } from '../../../flow/restoring.ts';
import { findImage } from '../../../image/copy-image.ts';
import { restoreNic, savedPortsOf } from '../../../network/restore/restore-ports.ts';
import type { NetworkRestore } from '../../../network/restore/saved-network.ts';
import type { ServerItem, VolumeItem } from '../../items.ts';
import { isOwnVolume, lostVolumeNote } from '../source/losses.ts';
import { readItem } from '../source/saved-item.ts';
import { type Entry, findEntry } from '../source/source.ts';
import type { Building, Work } from './parts.ts';
import { isDrill } from './records.ts';
import { callerOf, checkVolumes, instantNotes, makeVolume } from './restore-volume.ts';
import { findOwned } from './settle.ts';
import { stageDisks } from './stage-disks.ts';

/** `work.entries` has only the project's own, so a volume that an admin attached from another project is not found. */
const savedVolumes = async (
  work: Work,
  { notes }: Building,
  { server, atMs }: ServerItem,
): Promise<[Entry, VolumeItem][]> => {
  const found: [Entry, VolumeItem][] = [];
  for (const { volumeId, role } of volumesOf(server.record)) {
    const entry = findEntry(work.entries, 'volume', volumeId);
    const why = `volume ${volumeId} is not in the ${work.restore.source ? 'restore point' : 'backup'}, or was another project's`;
    if (!entry && role === 'root')
      throw new ShoalError('CONFLICT', `Cannot restore the server: its root ${why}`);
    if (!entry) {
      const isLost = !work.restore.source && isOwnVolume(server, volumeId);
      notes.push(isLost ? lostVolumeNote(volumeId) : `Its ${why}. It is left out.`);
      continue;
    }
    const item = await readItem<VolumeItem>(entry);
    if (item.atMs !== atMs)
      notes.push(`The backup has volume ${volumeId} at another instant than the server.`);
    found.push([entry, item]);
  }
  return found;
};

/** The record as the new server is made from it, with a note for each difference. */
const planRecord = async (work: Work, { notes }: Building, record: Server, name: string): Promise<Server> => {
  const { parts, projectId } = work;
  if (record.disks?.some(({ storage }) => storage === 'local'))
    notes.push('Its local disks are replicated disks now.');
  if ((await parts.servers.list(projectId)).some((other) => other.name === name))
    notes.push('Another server of the project has the same name.');
  if (!record.image.id) return record;
  const image = await findImage(parts.images, work, record.image.id);
  if (!image) notes.push('Its image is gone. It runs without it, but a rebuild needs another image.');
  if (!image || image.id === record.image.id) return record;
  return { ...record, image: { ...record.image, id: image.id }, rebuiltAtMs: parts.runtime.clock.wallMs() };
};

export const restoreServer = (
  work: Work,
  network: NetworkRestore,
  entry: Entry,
  as: string | null,
): Promise<Outcome> =>
  work.build('server', entry, as ?? entry.name, async (building) => {
    const { parts, projectId, signal } = work;
    const { id, notes } = building;
    const { choices = {} } = work.restore;
    const item = await readItem<ServerItem>(entry);
    const name = as ?? item.server.record.name;
    const saved = isDrill(work.restore) ? asDrillCopy(item.server.record) : item.server.record;
    const record = await planRecord(work, building, saved, name);
    const volumes = await savedVolumes(work, building, item);
    const caller = { ...callerOf(work), ...(work.isAdmin && work.isHome && { userId: record.userId }) };
    notes.push(...instantNotes(work, item), ...(await parts.servers.checkCopy(caller, record)));
    notes.push(...newInstanceNotes(choices, item.server.boot.userData));
    await checkVolumes(
      work,
      volumes.map(([, volume]) => volume),
    );

    // Before the data, so that the old addresses are not given away meanwhile.
    const nics: SavedNic[] = [];
    const savedPorts = savedPortsOf(network, record, item.server.nics);
    for (const port of savedPorts) {
      const newId = newUuid();
      await building.making({ kind: 'port', ids: [newId] });
      const nic = await restoreNic(network, port, newId, notes);
      if (nic) nics.push({ ...nic, ...(port.id && { id: port.id }) });
    }
    notes.push(...parts.servers.macNotes(choices, savedPorts, nics));
    const volumeIds: Record<string, string> = {};
    for (const [volumeEntry, volume] of volumes) {
      const copy = await building.include('volume', volumeEntry);
      if (await findOwned(parts, projectId, 'volume', volumeEntry.id))
        copy.notes.push('The original still exists and is unchanged. The server has a copy from the backup.');
      const oldName = volume.volume.name;
      await makeVolume(
        work,
        building,
        copy,
        [volumeEntry, volume],
        as && oldName ? `${as}-${oldName}`.slice(0, 255).toWellFormed() : oldName,
        findVolume(record, volumeEntry.id),
      );
      volumeIds[volumeEntry.id] = copy.id;
    }
    const disks = await stageDisks(
      work,
      building,
      entry,
      item.disks.map((disk) => ({ states: [disk], isKept: false })),
    );
    work.progress(`building server ${name}`);
    await building.making({ kind: 'server', ids: [id] });
    await parts.servers.createCopy(
      caller,
      {
        id,
        name,
        saved: { ...item.server, record },
        disks,
        nics,
        volumeIds,
        ...choices,
      },
      signal,
    );
    await parts.servers.awaitLaunch({ id, projectId }, signal);
  });
