/**
 * The bytes on disks. The model has the text of two sectors of each, as `$data`, which snapshots, images, points and backups
 * pass on. A guest or an export must find just that, and then writes something new.
 */
import { MiB } from '../../../proto/units.ts';
import { socketOf } from '../whole/machine.ts';
import { hostOf } from '../whole/workload/servers.ts';
import { withExport } from '../whole/workload/volumes.ts';
import { any, differs } from './compare.ts';
import type { Doc } from './model.ts';
import { eventually } from './observer.ts';

const offsets = { first: 0, later: 9 * MiB };
export const sectorBytes = 512;
export const blank = { first: '', later: '' };
export const sectorOf = (text: string): string => text.padEnd(sectorBytes, '.');

/** A document without `$data` may hold anything. */
const visit = async (turn, doc: Doc, device, mayWrite: boolean): Promise<void> => {
  const found = {};
  for (const [place, offset] of Object.entries(offsets))
    found[place] = Buffer.from(await device.read(offset, sectorBytes))
      .toString()
      .replace(/[.\0]+$/, '');
  turn.judge(differs(`the data of ${doc.$kind} ${doc.id}`, doc.$data ?? any, found));
  if (mayWrite) {
    const place = turn.random.pick(Object.keys(offsets));
    found[place] = turn.name();
    await device.write(offsets[place], Buffer.from(sectorOf(found[place])));
    await device.flush();
  }
  doc.$data = found;
  doc.$checked = found;
};

export const volumesOf = (model, { id }): Doc[] =>
  model.all('volume', ({ attachments }) => attachments?.[0]?.server_id === id);

export const rootVolumeOf = (model, server) =>
  volumesOf(model, server).find(({ $isRootOf }) => $isRootOf === server.id);

/** Of a machine that is not rescued: its root disk, if that is no volume, its ephemeral disk and its swap disk. */
export const ownDisksOf = ({ disks }) => disks.filter(({ serial, isOnBootBus }) => !serial || isOnBootBus);

/** An image in the format qcow2 has the sectors as they are. */
export const checkImage = async ({ read, judge }, id: string, data = {}): Promise<void> => {
  const text = await read(`/image/v2/images/${id}/file`);
  for (const sector of Object.values(data))
    judge(!text.includes(sector) && `image ${id} lacks the data ${sector}`);
};

/** The disk that the guest knows by this name. */
export const diskAt = ({ disks, diskNames }, device: string) =>
  disks.find(({ id }) => diskNames[id] === device);

export const visitGuest = async (turn, server: Doc, volumes: Doc[]): Promise<void> => {
  const box = hostOf(turn.cloud, server.id);
  const { definition, files } = box.machines.get(server.id);
  const uses = volumes.map((volume) => [volume, diskAt(definition, volume.attachments[0].$device)]);
  const scratch = { id: server.id, $kind: 'the ephemeral disk of server', $data: server.$scratch };
  const own = [server.image && server, server.flavor.ephemeral > 0 && scratch].filter(Boolean);
  for (const [doc, { id, source }] of [
    ...own.map((each, at) => [each, ownDisksOf(definition)[at]]),
    ...uses,
  ]) {
    if (source.kind !== 'nbd') {
      // The modelled hypervisor keeps one text for a local disk.
      turn.judge(differs(`the local disk of server ${doc.id}`, doc.$file ?? any, files[id]));
      files[id] = turn.name();
      Object.assign(doc, { $data: undefined, $checked: undefined, $file: files[id] });
      continue;
    }
    const deviceOf = () => box.devices().get(socketOf(server.id, id));
    await eventually(turn, () => !deviceOf() && `no disk process serves ${doc.$kind} ${doc.id} to its guest`);
    await visit(turn, doc, deviceOf(), !source.isReadOnly);
  }
  server.$scratch = scratch.$data;
};

export const visitExport = (turn, volume: Doc): Promise<void> =>
  eventually(turn, async () => {
    const work = (device) => visit(turn, volume, device, true).catch(turn.cloud.world.fail);
    const refusal = await withExport(turn, volume.id, work);
    if (refusal) return `the available volume ${volume.id} is not served: ${refusal}`;
    const path = `/volume/v3/volumes/${volume.id}`;
    await eventually(
      turn,
      async () => (await turn.read(path)).volume.status !== 'available' && `${path} stays served`,
    );
    return undefined;
  });

/** Visits what the action has touched, and what has got other data. */
export const checkDisks = async (turn, isAll = false): Promise<void> => {
  const { model, touched, random } = turn;
  const isNew = ({ $data, $checked }) => $data !== $checked;
  for (const server of model.all('server', ({ status }) => ['ACTIVE', 'VERIFY_RESIZE'].includes(status))) {
    const volumes = volumesOf(model, server);
    const isDue = [server, ...volumes].some((doc) => isAll || isNew(doc) || touched.includes(doc));
    if (isDue && hostOf(turn.cloud, server.id) && !server.$isRescued) await visitGuest(turn, server, volumes);
  }
  // An export is always writable.
  for (const volume of model.all(
    'volume',
    ({ status, metadata }) => status === 'available' && metadata.readonly !== 'True',
  ))
    if (isAll || isNew(volume) || (touched.includes(volume) && random.chance(0.2)))
      await visitExport(turn, volume);
};
