/** Files of restore points. The point is not held: if its data is deleted meanwhile, the read fails. */

import { savedFileRoutes } from '../../proto/rest/cluster/saved-file.ts';
import { type Moment, parseMoment } from '../../proto/rewind.ts';
import type { DiskCatalog, DiskReader, SnapshotRef } from '../disk/port.ts';
import type { Api } from '../http/frame.ts';
import { latestMs } from '../runtime/deletion.ts';
import type { Context } from './context.ts';
import { fileAnswer } from './files/file-answer.ts';
import { guestDisksOf } from './files/guest-files.ts';
import { aheadMsMax } from './limits.ts';
import type { GuestDisk, GuestFiles } from './port.ts';
import { readVolumePoint } from './read-point.ts';
import { type Point, readTimeline } from './records.ts';
import { readKeptDisks, selectPoint, sourceOfCopy } from './rewind.ts';
import { requirePast } from './serve.ts';
import { type Found, subjectIn } from './sources.ts';
import { recordStream } from './stream-frames.ts';

type Parts = Context & {
  readonly files: GuestFiles;
  readonly disks: Pick<DiskCatalog, 'describe' | 'openReader'>;
};

const openPoint = async (
  parts: Parts,
  found: Found,
  moment: Moment,
  signal: AbortSignal,
): Promise<{ readonly point: Point; readonly disks: GuestDisk[] }> => {
  const [owner, ownersMoment] =
    'volume' in found ? await sourceOfCopy(parts, found.volume, moment) : [found, moment];
  const point = selectPoint(owner, await readTimeline(parts.records, subjectIn(owner)), ownersMoment, 'read');
  const open = async (ref: SnapshotRef | undefined): Promise<DiskReader | undefined> =>
    ref && parts.disks.openReader(await parts.disks.describe(ref), signal);
  if ('volume' in found) {
    const { disk } = await readVolumePoint(parts, subjectIn(owner), point, found.volume.id);
    return { point, disks: [{ reader: await open(disk) }] };
  }
  const { saved, disks } = await readKeptDisks(parts, found.server, point);
  return { point, disks: await guestDisksOf(saved.record, ({ id }) => open(disks[id])) };
};

export const servePointFiles = (parts: Parts, http: Api): void => {
  for (const kind of ['server', 'volume'] as const)
    http.serve(savedFileRoutes[kind], async (call) => {
      const { caller, body, signal } = call;
      const found = await requirePast(parts, kind, call);
      const nowMs = latestMs(parts.runtime.clock);
      // A point that a wrong clock has put into the future is not the newest.
      const moment = body.at === undefined ? { atMs: nowMs + aheadMsMax } : parseMoment(body.at, nowMs);
      const { point, disks } = await openPoint(parts, found, moment, signal);
      const recordResult = recordStream(call, `${kind}.getPointFile`, subjectIn(found).id, {
        pointId: point.id,
        path: body.path,
      });
      const pieces = parts.files.read(caller.projectId, disks, body, signal);
      return fileAnswer(
        parts.runtime,
        call,
        { name: `point ${point.id}`, atMs: point.atMs },
        pieces,
        recordResult,
      );
    });
};
