/** Taking a point: its entry first, so that nothing can leak, then its snapshots, then the change that makes it exist. */

import { ShoalError } from '../../proto/error.ts';
import { toHex } from '../base/bytes.ts';
import { latestMs } from '../runtime/deletion.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import type { Context } from './context.ts';
import { takeMs } from './limits.ts';
import { changeTimeline, keyOf, type Point, type Timeline, withPoints } from './records.ts';
import { asDeleting, deleteData, finishDeleting } from './remove-points.ts';
import { type Found, openSource, type SourceOptions, subjectIn } from './sources.ts';

export interface NewPoint extends SourceOptions {
  readonly id: string;
  readonly keepMs: number;
  /** Throws to refuse the point. It runs within the change that adds the entry. */
  admit?(timeline: Timeline): void;
  /** Goes into the timeline together with the finished point. */
  readonly changes?: Partial<Timeline>;
}

export const drawPointId = ({ runtime }: Context): string => toHex(runtime.chance.bytes(6));

export const findReady = (
  { points }: Timeline,
  { id, kind }: Pick<Point, 'id' | 'kind'>,
): Point | undefined =>
  points.find((point) => point.id === id && point.kind === kind && point.state === 'ready');

/** A point with this id that exists is returned. One that is still being taken is given up for this attempt. */
export const takePoint = async (context: Context, found: Found, wanted: NewPoint): Promise<Point> => {
  const { records, runtime } = context;
  const { id, kind, keepMs } = wanted;
  const subject = subjectIn(found);
  const source = await openSource(context, found, wanted);
  const { diskIds, hasLocalCopies } = source;
  const nowMs = runtime.clock.wallMs();
  const snapshotId = `${kind === 'backup' ? kind : 'point'}-${toHex(runtime.chance.bytes(8))}`;
  const entry: Point = {
    ...{ id, kind, snapshotId, diskIds, state: 'taking', atMs: nowMs },
    // Copying local disks takes as long as they are large.
    expiresAtMs: nowMs + (hasLocalCopies ? Math.max(keepMs, takeMs) : takeMs),
    ...(hasLocalCopies && { hasLocalCopies }),
  };
  const isOwn = (point: Point): boolean => point.snapshotId === snapshotId;

  const begun = await changeTimeline(records, subject, (timeline) => {
    if (findReady(timeline, wanted) || timeline.points.some(isOwn)) return timeline;
    wanted.admit?.(timeline);
    const others = timeline.points.map((point) =>
      point.id === id && point.kind === kind ? asDeleting(point, nowMs) : point,
    );
    return {
      ...timeline,
      points: [...others, entry],
      volumeIds: { ...timeline.volumeIds, ...source.volumeIds },
    };
  });
  const existing = findReady(begun, wanted);
  if (existing) return existing;

  /** Its entry may be gone already, and then only this host knows of the snapshots. */
  const giveUp = async (): Promise<void> => {
    const marked = await changeTimeline(records, subject, (timeline) =>
      withPoints(timeline, (point) =>
        isOwn(point)
          ? { ...point, state: 'deleting', expiresAtMs: point.state === 'taking' ? 0 : point.expiresAtMs }
          : point,
      ),
    );
    await deleteData(context, subject, entry);
    await finishDeleting(context, subject, marked);
  };
  const { atMs, isQuiesced } = await source
    .cut(snapshotId)
    .then((cut) => records.saved.put(keyOf(subject), snapshotId, cut.saved).then(() => cut))
    .catch(async (error: unknown) => {
      await giveUp().catch(reportUnexpected(runtime, 'delete a restore point that has failed'));
      throw error;
    });

  const ready: Point = {
    ...entry,
    state: 'ready',
    atMs,
    isQuiesced,
    expiresAtMs: latestMs(runtime.clock) + keepMs,
  };
  const after = await changeTimeline(records, subject, (timeline) => {
    if (timeline.points.find(isOwn)?.state !== 'taking') return timeline;
    const points = timeline.points
      .map((point) => (isOwn(point) ? ready : point))
      .sort((a, b) => a.atMs - b.atMs);
    return { ...timeline, ...wanted.changes, points };
  });
  if (after.points.find(isOwn)?.state === 'ready') return ready;
  await giveUp();
  throw new ShoalError(
    'BUSY',
    `Cannot take a point of ${subject.kind} ${subject.id}: this attempt was given up`,
  );
};
