/** Sends one server, volume or lone snapshot: its records, and the chunks that its disks and snapshots need. */
import { createHash } from 'node:crypto';
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Piece } from '../../chunk/port.ts';
import type { PortableDisk } from '../../disk/port.ts';
import type { PartLabel, PartRef } from '../archive/port.ts';
import type { ChunksItem, DisksItem, SavedSnapshot, ServerItem, SnapshotItem, VolumeItem } from '../items.ts';
import { captureServer, captureVolume } from './captures.ts';
import { type Sending, sendChunks, storedBytes } from './chunk-sender.ts';
import { batchChunks } from './limits.ts';
import type { Attempt, TaskParts } from './parts.ts';
import { atTarget } from './target-errors.ts';
import type { UnitResult } from './units.ts';

const describesAtOnce = 8;

export const serverItem = async (
  parts: TaskParts,
  attempt: Attempt,
  serverId: string,
): Promise<ServerItem> => {
  const { atMs, isQuiesced, server, disks: refs } = await captureServer(parts, attempt, serverId);
  const others = server.record.disks?.filter(
    ({ storage, role }) => storage === 'volume' || role === 'rescue',
  );
  const own = Object.entries(refs).filter(([id]) => !others?.some((disk) => disk.id === id));
  const disks = await mapLimit(own, describesAtOnce, async ([id, ref]) => ({
    id,
    disk: await parts.disks.describe(ref),
  }));
  return { kind: 'server', atMs, isQuiesced, server, disks };
};

export const volumeItem = async (
  parts: TaskParts,
  attempt: Attempt,
  volumeId: string,
  serverId: string | undefined,
): Promise<VolumeItem> => {
  const { ref, ...captured } = await captureVolume(parts, attempt, volumeId, serverId);
  const describe = async (record: SavedSnapshot['record']): Promise<SavedSnapshot[]> => {
    try {
      return [{ record, disk: await parts.disks.describe(record.ref) }];
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
      if ((await parts.sources.snapshotsOf(volumeId)).some(({ id }) => id === record.id)) throw error;
      return [];
    }
  };
  const snapshots = (
    await mapLimit(await parts.sources.snapshotsOf(volumeId), describesAtOnce, describe)
  ).flat();
  return {
    kind: 'volume',
    ...captured,
    disk: { id: ref.diskId, disk: await parts.disks.describe(ref) },
    snapshots,
  };
};

export const snapshotItem = async (parts: TaskParts, id: string): Promise<SnapshotItem> => {
  const record = await parts.sources.snapshot(id);
  if (!record) throw new ShoalError('NOT_FOUND', `Snapshot ${id} was deleted`);
  return { kind: 'snapshot', record, disk: await parts.disks.describe(record.ref) };
};

type Item = DisksItem | SnapshotItem;

/** Each state, with one before it that shares most of its chunks. */
const statesOf = (item: Item): (readonly [PortableDisk, PortableDisk | undefined])[] => {
  if (item.kind === 'snapshot') return [[item.disk, undefined]];
  if (item.kind === 'server') return item.disks.map(({ disk }) => [disk, undefined]);
  const chain = [...item.snapshots, item.disk].map(({ disk }) => disk);
  return chain.map((disk, index) => [disk, chain[index - 1]]);
};

const digestOf = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex');

type Label = Omit<PartLabel, 'kind'>;

const sendData = async (
  parts: TaskParts,
  sending: Sending,
  item: Item,
  label: Label,
): Promise<{ readonly part: PartRef; readonly totalBytes: number }> => {
  const list = sending.writer.writePart<ChunksItem>({ ...label, kind: 'chunks' });
  const batch: Piece[] = [];
  let totalBytes = 0;
  const sendBatch = async (): Promise<void> => {
    for (const chunk of await sendChunks(parts.chunks, sending, batch.splice(0))) {
      if (!chunk) throw new ShoalError('DAMAGED', 'The cluster has no good copy of some of its data');
      await atTarget(list.add(chunk));
      totalBytes += storedBytes(chunk);
    }
  };
  for (const [disk, since] of statesOf(item))
    for await (const piece of parts.disks.chunksOf(disk, since, sending.signal))
      if (batch.push(piece) === batchChunks) await sendBatch();
  await sendBatch();
  return { part: await atTarget(list.end()), totalBytes };
};

/** `last` is the resource's result in the last backup, if that can be relied on. */
export const sendDisks = async (
  parts: TaskParts,
  sending: Sending,
  item: Item,
  last: UnitResult | undefined,
): Promise<UnitResult> => {
  const {
    projectId,
    id: resourceId,
    name,
  } = item.kind === 'server' ? item.server.record : item.kind === 'volume' ? item.volume : item.record;
  const label = { projectId, resourceId, about: { type: item.kind, name: name ?? '' } };
  const digest = digestOf(statesOf(item).map(([disk]) => disk));
  const same = last?.digest === digest ? last.parts.find(({ kind }) => kind === 'chunks') : undefined;
  const { part, totalBytes } =
    last && same
      ? { part: { ...same, ...label }, totalBytes: last.totalBytes }
      : await sendData(parts, sending, item, label);
  // The instant ties a server to its volumes. Without any, the last backup's record is as good as a new one.
  const isTied =
    item.kind === 'server'
      ? item.server.volumes.length > 0
      : item.kind === 'volume' && item.serverId !== null;
  const recordDigest = digestOf(isTied ? item : { ...item, atMs: 0 });
  const result = { totalBytes, digest, recordDigest };
  if (last && same && last.recordDigest === recordDigest) return { ...result, parts: last.parts };
  const records = sending.writer.writePart<Item>({ ...label, kind: 'disks' });
  await atTarget(records.add(item));
  return { parts: [await atTarget(records.end()), part], ...result };
};
