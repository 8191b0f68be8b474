/**
 * Takes restore points of several disks at one instant (docs/design/disks.md, "Restore points").
 *
 *     reserve a pending point in each register -> hold all writers -> cut each log -> each writer fills its point in
 *
 * A cut is sent only after every hold was answered, and succeeds only if the disk took no write since its hold. So
 * the points are one instant if all of them were filled in by one attempt, whatever became of its host. No clock is needed
 * for that: the timer of a hold only bounds the pause.
 */
import { ShoalError } from '../../../proto/error.ts';
import { toHex } from '../../base/bytes.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { allEnded } from '../blocks.ts';
import { checkId } from '../create-disk.ts';
import { callWaitMs, holdsMax } from '../limits.ts';
import { recoverLog } from '../log/recover.ts';
import type { Parts } from '../parts.ts';
import { withFilledPoints, withoutSnapshot, withPendingPoint } from '../point-entries.ts';
import type { PointOptions, SnapshotRef } from '../port.ts';
import { type DiskRecord, type Holder, requireReady, requireVersion } from '../record.ts';
import { canWaitOut, retry } from '../retry.ts';

type Written = DiskRecord & { readonly holder: Holder };

const isWritten = (record: DiskRecord): record is Written => record.holder !== null;

const entryOf = (record: DiskRecord | undefined, { snapshotId }: SnapshotRef) =>
  record?.snapshots.find(({ id }) => id === snapshotId);
type Entry = ReturnType<typeof entryOf>;

const areOneInstant = (entries: readonly Entry[]): boolean =>
  entries.every((entry) => entry?.cut !== undefined && !entry.isPending && entry.cut === entries[0]?.cut);

/**
 * True if all the points exist. Otherwise it removes what earlier attempts left, or only the attempt `own`. Pending
 * points go first: their attempt can then never succeed, so no caller loses a point that it was promised.
 */
const keepOrDiscard = async (
  { records }: Parts,
  refs: readonly SnapshotRef[],
  own?: string,
): Promise<boolean> => {
  const remove = (matches: (entry: NonNullable<Entry>) => boolean): Promise<Entry[]> =>
    Promise.all(
      refs.map(async (ref) => {
        const after = await records.change(ref.diskId, (record) => {
          const entry = entryOf(record, ref);
          return entry?.cut !== undefined && matches(entry) ? withoutSnapshot(record, entry.id) : record;
        });
        return entryOf(after, ref);
      }),
    );
  const seen = own
    ? []
    : await Promise.all(refs.map(async (ref) => entryOf(await records.get(ref.diskId), ref)));
  if (!own && areOneInstant(seen)) return true;
  if (!own && seen.every((entry) => !entry)) return false;
  const left = await remove(({ cut, isPending }) => isPending === true && cut === (own ?? cut));
  if (areOneInstant(left)) return left[0]?.cut === (own ?? left[0]?.cut);
  await remove(({ cut }) => cut === own || seen.some((entry) => entry?.cut === cut && !entry?.isPending));
  return false;
};

/** Fails before any guest is held if a writer does not answer, is full, or does not serve its disk. */
const probe = async ({ records, calls }: Parts, { diskId }: SnapshotRef): Promise<void> => {
  const { holder } = requireReady(diskId, await records.get(diskId));
  if (holder) await calls.ask(holder.hostId, 'hold', { diskId, cut: null });
};

const cutLogs = async (
  { calls, runtime }: Parts,
  disks: readonly Written[],
  cut: string,
  forMs: number | undefined,
): Promise<void> => {
  const beganAtMs = runtime.clock.monotonicMs();
  const hold = async ({ id: diskId, holder }: Written): Promise<string> =>
    (await calls.ask(holder.hostId, 'hold', { diskId, cut, ...(forMs && { forMs }) })).mark;
  try {
    const marks = disks.length > 1 ? await Promise.all(disks.map(hold)) : [];
    await allEnded(
      disks.map(({ id: diskId, holder }, index) =>
        calls.ask(holder.hostId, 'cut', { diskId, cut, mark: marks[index] ?? null }),
      ),
    );
  } catch (error) {
    for (const { id: diskId, holder } of disks)
      calls.ask(holder.hostId, 'resume', { diskId, cut }).catch(() => {});
    throw error;
  } finally {
    const tookMs = Math.ceil(runtime.clock.monotonicMs() - beganAtMs);
    if (forMs) runtime.log.info('Held the writes of disks', { count: disks.length, tookMs });
  }
};

/** Waits for the compaction that fills the point in, for as long as that writer has the disk. */
const awaitPoint = async (parts: Parts, { id: diskId, holder, epoch }: Written): Promise<void> => {
  await retry(parts.runtime, { signal: parts.stopping, forMs: callWaitMs }, () =>
    parts.calls.ask(holder.hostId, 'checkpoint', { diskId }, callWaitMs).catch(async (error: unknown) => {
      if ((await parts.records.get(diskId))?.epoch === epoch) throw error;
    }),
  );
};

export const takePoints = async (
  parts: Parts,
  refs: readonly SnapshotRef[],
  { onCut, isUncounted = false, pauseMsMax }: PointOptions = {},
): Promise<void> => {
  const { records, runtime } = parts;
  for (const { snapshotId } of refs) checkId(snapshotId);
  if (new Set(refs.map(({ diskId }) => diskId)).size < refs.length)
    throw new ShoalError('BAD_REQUEST', 'Cannot take a restore point: a disk is named twice');
  let [holds, isCut] = [0, false];

  const take = async (cut: string): Promise<void> => {
    const reserve = async ({ diskId, snapshotId: id }: SnapshotRef): Promise<DiskRecord> => {
      const record = await records.change(diskId, (now) =>
        withPendingPoint(requireReady(diskId, now), { id, cut, ...(isUncounted && { isUncounted }) }),
      );
      return record.holder ? record : recoverLog(parts, record);
    };
    const reserving = refs.map(reserve);
    await allEnded(reserving);
    const disks = await Promise.all(reserving);
    const written = disks.filter(isWritten);
    if (written.length > 1) holds += 1;
    await cutLogs(parts, written, cut, pauseMsMax);
    // The same version before and after the cuts shows that nobody wrote to it meanwhile.
    const fillIdle = (seen: DiskRecord): Promise<unknown> =>
      records.change(seen.id, (now) =>
        withFilledPoints(requireVersion(seen, now), new Map([[cut, seen.root]])),
      );
    await allEnded(disks.filter((disk) => !disk.holder).map(fillIdle));
    isCut = true;
    onCut?.();
    await allEnded(written.map((disk) => awaitPoint(parts, disk)));
    const entries = await Promise.all(refs.map(async (ref) => entryOf(await records.get(ref.diskId), ref)));
    if (!areOneInstant(entries) || entries[0]?.cut !== cut)
      throw new ShoalError('BUSY', 'Cannot take a restore point: a disk was taken over or changed meanwhile');
  };
  const attempt = async (): Promise<void> => {
    isCut = false;
    if (await keepOrDiscard(parts, refs)) return onCut?.();
    await Promise.all(refs.map((ref) => probe(parts, ref)));
    const cut = toHex(runtime.chance.bytes(8));
    try {
      await take(cut);
    } catch (error) {
      if (
        !(await keepOrDiscard(parts, refs, cut).catch(
          reportUnexpected(runtime, 'tell whether a restore point was taken'),
        ))
      )
        throw error;
      if (!isCut) onCut?.();
    }
  };
  // After `onCut` the guest may be thawed, so a second cut would not be the one that the caller asked for.
  const shouldRetry = (error: unknown): boolean => canWaitOut(error) && holds < holdsMax && !(isCut && onCut);
  await retry(runtime, { signal: parts.stopping, forMs: callWaitMs, shouldRetry }, attempt);
};
