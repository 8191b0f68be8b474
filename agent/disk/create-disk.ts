/**
 * Creating a disk. Its record is written first, as `creating`, so that whatever the later steps pin or refer to has an
 * owner that can release it.
 */
import { hasCode, ShoalError } from '../../proto/error.ts';
import { diskIdPattern } from '../../proto/message/disk.ts';
import { toHex } from '../base/bytes.ts';
import { mapLimit } from '../base/map-limit.ts';
import { loanPart } from '../chunk/gc/loan.ts';
import type { Content } from '../chunk/port.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { chunksOfImage, manifestCodec, withOneFormPerId } from './image/base-images.ts';
import { diskBytesMax, pinsMax, referencesInFlightMax } from './limits.ts';
import { writePacks } from './pack/pack-writer.ts';
import type { Parts } from './parts.ts';
import { blockBytes, type ImageSource, type NewDisk, type SnapshotRef } from './port.ts';
import {
  type DiskRecord,
  emptyRoot,
  findSnapshot,
  nextEpoch,
  nextVersion,
  type Root,
  requireVersion,
} from './record.ts';

export const checkId = (id: string): void => {
  if (!diskIdPattern.test(id))
    throw new ShoalError('BAD_REQUEST', `Cannot use ${JSON.stringify(id)} as an id`);
};

export const checkSize = (id: string, sizeBytes: number, atLeast: number): void => {
  const refuse = (why: string): never => {
    throw new ShoalError('BAD_REQUEST', `Cannot give disk ${id} a size of ${sizeBytes} bytes: ${why}`);
  };
  if (!(sizeBytes > 0) || sizeBytes % blockBytes !== 0)
    refuse(`it must be a positive multiple of ${blockBytes}`);
  if (sizeBytes > diskBytesMax) refuse(`the limit is ${diskBytesMax}`);
  if (sizeBytes < atLeast) refuse(`its content needs ${atLeast}`);
};

const sourceBytes = async ({ records, store }: Parts, { source }: NewDisk): Promise<number> => {
  if (!source) return 0;
  if ('snapshot' in source)
    return findSnapshot(source.snapshot, await records.get(source.snapshot.diskId)).sizeBytes;
  try {
    return (await store.images.inspect(source.image)).sizeBytes;
  } catch (cause) {
    throw hasCode(cause, 'DAMAGED') ? new ShoalError('BAD_REQUEST', cause.message, { cause }) : cause;
  }
};

const referToImage = async (
  { store }: Parts,
  disk: DiskRecord,
  content: Content,
  lender: string | undefined,
): Promise<void> => {
  const chunks = new Map(
    chunksOfImage(lender ? loanPart(content) : content).map((chunk) => [chunk.id, chunk]),
  );
  await mapLimit(chunks.values(), referencesInFlightMax, (chunk) =>
    store.inventory.share(disk, { ...chunk, version: disk.version, ...(lender && { lender }) }),
  );
};

/** The root may be committed as long as the disk has the version of `disk`. */
export const pinSnapshot = async (
  parts: Parts,
  snapshot: SnapshotRef,
  disk: DiskRecord,
  pinId: string,
): Promise<Root> => {
  const parent = await parts.records.change(snapshot.diskId, (record) => {
    const { root } = findSnapshot(snapshot, record);
    const { pins } = record as DiskRecord;
    if (pins.length >= pinsMax)
      throw new ShoalError('BUSY', `Cannot clone disk ${snapshot.diskId}: ${pinsMax} clones are being made`);
    return { ...(record as DiskRecord), pins: [...pins, { pinId, diskId: disk.id, root }] };
  });
  const { root } = findSnapshot(snapshot, parent);
  // Not left to the sweep that ends the pin, because an older disk process may do that and knows no lenders.
  if (root.base?.lender)
    await referToImage(parts, disk, await parts.store.images.content(root.base), root.base.lender);
  return root;
};

const shareImage = async (
  parts: Parts,
  disk: DiskRecord,
  image: ImageSource,
  sizeBytes: number,
): Promise<Root> => {
  const { inventory } = parts.store;
  const content = withOneFormPerId(image.content);
  const manifest = await writePacks(
    { inventory, cipher: parts.cipher },
    disk,
    parts.stopping,
    async (writer) => writer.addBlob(() => manifestCodec.encode(content)),
  );
  const { format, lender } = image;
  await referToImage(parts, disk, content, lender);
  await image.confirm?.();
  return { map: null, base: { format, manifest, sizeBytes, ...(lender && { lender }) } };
};

const blankRecord = ({ id, projectId, sizeBytes, diskClass }: NewDisk, uid: string): DiskRecord => ({
  id,
  uid,
  projectId,
  sizeBytes,
  ...(diskClass && { diskClass }),
  state: 'creating',
  epoch: 0,
  version: 0,
  createdVersion: 0,
  loadingVersion: 0,
  holder: null,
  lastWriter: null,
  root: emptyRoot,
  segments: [],
  snapshots: [],
  pins: [],
  parents: [],
  changes: 0,
  swept: 0,
});

const existsAs = (
  { id, projectId }: NewDisk,
  record: DiskRecord | undefined,
): record is DiskRecord & { state: 'ready' } => {
  if (record?.state === 'ready' && record.projectId !== projectId)
    throw new ShoalError('CONFLICT', `Cannot create disk ${id}: another project has one with this id`);
  return record?.state === 'ready';
};

/** Takes the references that the disk needs, and resolves with what completes its record. */
type Fill = (begun: DiskRecord, token: string) => Promise<(record: DiskRecord) => Partial<DiskRecord>>;

/** Without `fill` the disk is blank. Does nothing if it exists. */
export const buildDisk = async ({ records, runtime }: Parts, wanted: NewDisk, fill?: Fill): Promise<void> => {
  const { id, projectId, sizeBytes, source } = wanted;
  const token = toHex(runtime.chance.bytes(12));
  const loans = source && 'snapshot' in source ? [{ pinId: token, diskId: source.snapshot.diskId }] : [];
  const begun = await records.change(id, (current) => {
    if (existsAs(wanted, current)) return current;
    const record: DiskRecord = current ?? blankRecord(wanted, token);
    const parents = [...record.parents, ...loans];
    const state = fill ? 'creating' : 'ready';
    return nextEpoch(record, {
      state,
      projectId,
      sizeBytes,
      parents,
      lastWriter: null,
      createdVersion: record.version + 1,
    });
  });
  if (!fill || begun.state === 'ready') return;
  try {
    const complete = await fill(begun, token);
    await records.change(id, (record) => {
      if (existsAs(wanted, record)) return record;
      const own = requireVersion(begun, record);
      return nextVersion(own, complete(own));
    });
  } catch (error) {
    await records
      .change(id, (record) => nextVersion(requireVersion(begun, record), { state: 'deleted' }))
      .catch(reportUnexpected(runtime, 'delete a disk whose creation has failed', 'NOT_FOUND', 'CONFLICT'));
    throw error;
  }
};

export const createDisk = async (parts: Parts, wanted: NewDisk): Promise<void> => {
  const { id, sizeBytes, source } = wanted;
  checkId(id);
  if (existsAs(wanted, await parts.records.get(id))) return;
  const neededBytes = await sourceBytes(parts, wanted);
  checkSize(id, sizeBytes, neededBytes);
  if (!source) return buildDisk(parts, wanted);
  await buildDisk(parts, wanted, async (begun, token) => {
    const root =
      'snapshot' in source
        ? await pinSnapshot(parts, source.snapshot, begun, token)
        : await shareImage(parts, begun, source.image, neededBytes);
    return () => ({ state: 'ready', root });
  });
};
