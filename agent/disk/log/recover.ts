/**
 * Ends the log that an earlier writer left: seal its copies, replay the longest valid prefix into packs, and commit the
 * new root. A flush needed `quorum` of a segment's copies. So once all but `quorum - 1` are sealed, no further flush can
 * succeed, and one of the sealed copies holds every flush that did.
 */
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { checksumSeed } from '../cipher.ts';
import { logCallMs, logMessageBytesMax, tornTailWaitMs, unreachableCallMs } from '../limits.ts';
import type { MapEditor } from '../map/map-editor.ts';
import type { Parts } from '../parts.ts';
import { blockBytes } from '../port.ts';
import {
  type Copy,
  type DiskRecord,
  nextVersion,
  requireVersion,
  type Segment,
  segmentName,
} from '../record.ts';
import { scanLog } from './format.ts';
import { type Overlay, openOverlay } from './overlay.ts';
import { dropCopies } from './placement.ts';
import { shareFor, withReserve } from './reserve.ts';

interface SealedCopy extends Copy {
  readonly length: number;
}

interface Sealed {
  readonly segment: Segment;
  /** Longest first. */
  readonly copies: readonly SealedCopy[];
  /** Copies whose hosts may still answer. */
  readonly silent: readonly Copy[];
}

interface Replayed {
  readonly bytes: Buffer;
  readonly overlay: Overlay;
  readonly isClosed: boolean;
  /** The copies that hold no further record, not even a damaged one. */
  readonly ended: readonly Copy[];
}

const sealsNeeded = ({ copies, quorum }: Segment): number => copies.length - quorum + 1;

const seal = async ({ runtime, calls, hosts }: Parts, segment: Segment): Promise<Sealed> => {
  const copies: SealedCopy[] = [];
  const silent: Copy[] = [];
  const sealCopy = async (copy: Copy): Promise<void> => {
    const timeoutMs = hosts.isReachable(copy.hostId) ? logCallMs : unreachableCallMs;
    const answer = await calls
      .ask(copy.hostId, 'seal', { name: copy.name }, timeoutMs)
      .catch(reportUnexpected(runtime, 'seal a copy of a log', 'NOT_IMPLEMENTED'));
    const isLost = hosts.isRemoved(copy.hostId) || segment.givenUp?.includes(copy.hostId);
    if (!answer && !isLost) silent.push(copy);
    if (answer && answer.length !== null) copies.push({ ...copy, length: answer.length });
  };
  await Promise.all(segment.copies.map(sealCopy));
  const isOwn = (copy: Copy): number => Number(copy.hostId === hosts.self);
  return { segment, silent, copies: copies.sort((a, b) => b.length - a.length || isOwn(b) - isOwn(a)) };
};

/** Takes each record from any copy in which it is intact. */
const replay = async ({ calls }: Parts, { segment, copies }: Sealed): Promise<Replayed> => {
  const bytes = Buffer.allocUnsafe(copies[0]?.length ?? 0);
  const overlay = openOverlay();
  /** False if the host cannot read its copy. */
  const fetch = async ({ hostId, name, length }: SealedCopy, from: number): Promise<boolean> => {
    for (let at = from; at < length; at += logMessageBytesMax) {
      const request = { name, at, length: Math.min(logMessageBytesMax, length - at) };
      const answer = await calls.ask(hostId, 'fetch', request).catch((cause: unknown) => {
        if (hasCode(cause, 'GONE')) return undefined;
        throw new ShoalError('UNREACHABLE', `Cannot fetch log ${name} from host ${hostId}`, { cause });
      });
      if (!answer) return false;
      bytes.set(answer.bytes, at);
    }
    return true;
  };
  for (let end = 0; ;) {
    const from = end;
    const ended: Copy[] = [];
    for (const copy of copies) {
      if (!(await fetch(copy, end))) continue;
      const scan = scanLog(checksumSeed(segment), bytes.subarray(0, copy.length), end, overlay);
      if (scan.stop === 'closed') return { bytes, overlay, isClosed: true, ended };
      if (scan.stop === 'short') ended.push(copy);
      end = scan.end;
    }
    if (end === from) return { bytes, overlay, isClosed: false, ended };
  }
};

const mustWait = ({ segment, copies, silent }: Sealed): boolean =>
  copies.length < sealsNeeded(segment) && silent.length > 0;

/** Tells health and the operator's command (`waiting-logs.ts`). A host that is merely slow is not noted. */
const noteWait = async (
  { hosts, records }: Parts,
  diskId: string,
  { segment, silent }: Sealed,
): Promise<void> => {
  const waitsFor = silent.map(({ hostId }) => hostId).sort();
  if (waitsFor.some((host) => hosts.isReachable(host)) || waitsFor.join() === segment.waitsFor?.join())
    return;
  // Not if an operator has given up hosts since the segment was read.
  const isSame = (each: Segment): boolean =>
    segmentName(each) === segmentName(segment) && each.givenUp?.length === segment.givenUp?.length;
  await records.change(diskId, (record) =>
    record?.segments.some(isSame)
      ? { ...record, segments: record.segments.map((each) => (isSame(each) ? { ...each, waitsFor } : each)) }
      : record,
  );
};

/** Throws QUORUM_MISSED while a host that does not answer may hold flushed writes that the others lack. */
const recoverSegment = async (
  parts: Parts,
  diskId: string,
  sealed: Sealed,
  mayWait = true,
): Promise<Replayed> => {
  const { segment, copies, silent } = sealed;
  const needed = sealsNeeded(segment);
  if (mustWait(sealed)) {
    await noteWait(parts, diskId, sealed);
    throw new ShoalError(
      'QUORUM_MISSED',
      `Cannot take over disk ${diskId}: ${copies.length} of the ${needed} copies of its log that are needed answer`,
    );
  }
  const replayed = await replay(parts, sealed);
  if (replayed.isClosed || replayed.ended.length >= needed || silent.length === 0 || !mayWait)
    return replayed;
  // A damaged tail is most likely a torn write that nobody flushed, but it could be bit rot.
  await parts.runtime.timers.sleep(tornTailWaitMs, parts.stopping);
  return recoverSegment(parts, diskId, await seal(parts, segment), false);
};

/**
 * Resolves with the record without segments. Throws CONTENDED if the disk changed meanwhile. With `needsEveryWrite`, for
 * a guest that kept running, it throws GONE if writes that were acknowledged but not flushed may be missing.
 */
export const recoverLog = async (
  parts: Parts,
  record: DiskRecord,
  { needsEveryWrite = false, signal = parts.stopping } = {},
): Promise<DiskRecord> => {
  if (record.segments.length === 0) return record;
  const { store, cipher, records, runtime } = parts;
  let base = record;
  let { root } = record;
  let hasUsedReserve = false;
  let isBeyondRepair = false;
  for (const sealed of await Promise.all(record.segments.map((segment) => seal(parts, segment)))) {
    const { segment } = sealed;
    const { name } = segment.copies[0];
    const isClosed = await parts.recoveries.run(async () => {
      const { bytes, overlay, isClosed, ended } = await recoverSegment(parts, record.id, sealed);
      if (needsEveryWrite && !isClosed && !ended.some((copy) => copy.name === name))
        throw sealed.silent.some((copy) => copy.name === name)
          ? new ShoalError('BUSY', `Cannot read the log of disk ${record.id} yet`)
          : new ShoalError('GONE', `The log of disk ${record.id} on this host is damaged or missing`);
      isBeyondRepair = !isClosed && sealed.copies.length < sealsNeeded(segment);
      const apply = (editor: MapEditor): Promise<void> =>
        overlay.applyTo(editor, (run) => {
          const at = run[0]?.position ?? 0;
          return cipher.apply(segment, at / 16, bytes.subarray(at, at + run.length * blockBytes));
        });
      root = await withReserve(shareFor(overlay), (share) => {
        hasUsedReserve ||= share > 0;
        return store.edit({ ...base, root }, signal, apply, share);
      });
      return isClosed;
    }, signal);
    // A flush in a later segment would have made this one's end record durable.
    if (!isClosed) break;
    if (!hasUsedReserve) continue;
    // The reserve may be smaller than the log, so each segment gives its own space back before the next is stored.
    base = await records.change(record.id, (current) => {
      const same = requireVersion(base, current);
      return nextVersion(same, { root, segments: same.segments.slice(1) });
    });
    dropCopies(parts, segment.copies);
  }
  const recovered = await records.change(record.id, (current) =>
    nextVersion(requireVersion(base, current), { root, segments: [] }),
  );
  if (isBeyondRepair)
    runtime.log.error('too many copies of a log are lost, so its last writes may be', { disk: record.id });
  dropCopies(
    parts,
    record.segments.flatMap(({ copies }) => copies),
  );
  return recovered;
};
