/** Points for backups. They are entries of the subject's timeline, so its watcher deletes those that a dead run has left. */
import { latestMs } from '../runtime/deletion.ts';
import type { Context } from './context.ts';
import { captureKeepMs } from './limits.ts';
import type { CaptureOptions, Captures, Subject } from './port.ts';
import { readServerPoint, readVolumePoint } from './read-point.ts';
import { changeTimeline, type Point, readTimeline, withPoints } from './records.ts';
import { removePoints } from './remove-points.ts';
import { findSubject, missingSubject, subjectIn } from './sources.ts';
import { findReady, takePoint } from './take-point.ts';

export const openCaptures = (context: Context): Captures => {
  const { records, runtime } = context;

  const capture = async (
    named: Pick<Subject, 'kind' | 'id'>,
    id: string,
    { keepMs = captureKeepMs, ...options }: CaptureOptions & { readonly quiesce?: boolean } = {},
  ): Promise<[Subject, Point]> => {
    const found = await findSubject(context, named);
    if (!found) throw missingSubject(named);
    const subject = subjectIn(found);
    const wanted = { ...options, id, keepMs, kind: 'backup' } as const;
    return [
      subject,
      findReady(await readTimeline(records, subject), wanted) ?? (await takePoint(context, found, wanted)),
    ];
  };

  return {
    async captureServer(id, pointId, options) {
      const [subject, point] = await capture({ kind: 'server', id }, pointId, options);
      const { saved: server, disks } = await readServerPoint(context, subject, point);
      return { subject, pointId, atMs: point.atMs, isQuiesced: point.isQuiesced === true, server, disks };
    },
    async captureVolume(id, pointId, options) {
      const [subject, point] = await capture({ kind: 'volume', id }, pointId, options);
      const { saved: volume, disk } = await readVolumePoint(context, subject, point);
      return { subject, pointId, atMs: point.atMs, volume, disk };
    },
    async keep({ subject, pointId }, keepMs, { isBase = false } = {}) {
      const wanted = { id: pointId, kind: 'backup' } as const;
      const expiresAtMs = latestMs(runtime.clock) + keepMs;
      const after = await changeTimeline(records, subject, (timeline) => {
        const kept = findReady(timeline, wanted);
        return withPoints(timeline, (point) => (point === kept ? { ...point, expiresAtMs, isBase } : point));
      });
      return findReady(after, wanted) !== undefined;
    },
    async release({ subject, pointId }) {
      await removePoints(context, subject, ({ id, kind }) => id === pointId && kind === 'backup');
    },
  };
};
