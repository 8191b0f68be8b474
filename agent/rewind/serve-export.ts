/**
 * Streams a server's disks from a hidden point that lasts as long as the request. If this host dies, the point expires.
 */
import { type CopyResult, resultOf } from '../../proto/copy-result.ts';
import { encodeData, encodeMessage } from '../../proto/disk-stream.ts';
import { ShoalError } from '../../proto/error.ts';
import {
  type ExportMessage,
  exportBlockBytes,
  exportServer,
} from '../../proto/rest/cluster/server-export.ts';
import { describeMachine, type Server } from '../compute/port.ts';
import type { DiskCatalog } from '../disk/port.ts';
import type { Api } from '../http/frame.ts';
import { requireRoom } from '../membership/storage-room.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { blocksOf } from '../volume/image/blocks.ts';
import type { Context } from './context.ts';
import { captureKeepMs, exportBeatMs, exportKeepMs, exportsPerServerMax } from './limits.ts';
import type { CaptureRef, Captures } from './port.ts';
import { readServerPoint } from './read-point.ts';
import type { Point, Timeline } from './records.ts';
import { findSubject, missingSubject, subjectIn } from './sources.ts';
import { type RecordResult, recordStream, streamFrames, withResult } from './stream-frames.ts';
import { drawPointId, takePoint } from './take-point.ts';

type Parts = Context & {
  readonly captures: Captures;
  readonly disks: Pick<DiskCatalog, 'describe' | 'read'>;
};

const pointPrefix = 'export-';
const message = (body: ExportMessage): Uint8Array => encodeMessage(body);

/** These points count against no quota, so their number is bounded. */
const admit = ({ points }: Timeline): void => {
  const running = points.filter(({ id, state }) => id.startsWith(pointPrefix) && state !== 'deleting');
  if (running.length >= exportsPerServerMax)
    throw new ShoalError('CONFLICT', `Cannot export the server: ${running.length} exports of it are running`);
};

const contentOf = async (parts: Parts, { subject }: CaptureRef, point: Point) => {
  const { saved, disks: contents } = await readServerPoint(parts, subject, point);
  const { disks, ...machine } = describeMachine(saved, contents);
  const sized = await Array.fromAsync(disks, async ({ ref, ...disk }) => ({
    sizeBytes: (await parts.disks.describe(ref)).sizeBytes,
    ...disk,
  }));
  return { refs: disks.map(({ ref }) => ref), machine: { ...machine, disks: sized } };
};

async function* framesOf(
  parts: Parts,
  server: Server,
  capture: CaptureRef,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, CopyResult> {
  const { clock } = parts.runtime;
  // Copying local disks may take hours.
  const wanted = { id: capture.pointId, kind: 'backup', keepMs: captureKeepMs, quiesce: true } as const;
  const point = await takePoint(parts, { server }, { ...wanted, admit, signal });
  let keptAtMs = Number.NEGATIVE_INFINITY;
  const keep = async (): Promise<void> => {
    if (!(await parts.captures.keep(capture, exportKeepMs)))
      throw new ShoalError('CONFLICT', 'The export has stalled for too long. Run it again');
    keptAtMs = clock.monotonicMs();
  };
  await keep();
  const { machine, refs } = await contentOf(parts, capture, point);
  yield message({ machine });
  for (const ref of refs) {
    for await (const { index, bytes } of blocksOf(parts.disks.read(ref, signal), exportBlockBytes)) {
      if (clock.monotonicMs() - keptAtMs > exportBeatMs) await keep();
      yield encodeData({ offset: index * exportBlockBytes, bytes });
    }
    // Proves that the point was there for all of the reading.
    await keep();
    yield message({ diskEnd: true });
  }
  return resultOf([{ countsAs: 'server', notes: machine.notes }]);
}

async function* answerOf(
  parts: Parts,
  server: Server,
  signal: AbortSignal,
  recordResult: RecordResult,
): AsyncGenerator<Uint8Array> {
  const capture = { subject: subjectIn({ server }), pointId: pointPrefix + drawPointId(parts) };
  try {
    yield* streamFrames(
      parts.runtime,
      `export of server ${server.id}`,
      withResult(framesOf(parts, server, capture, signal), recordResult),
    );
  } finally {
    await parts.captures
      .release(capture)
      .catch(reportUnexpected(parts.runtime, 'release the capture of an export'));
  }
}

export const serveExport = (parts: Parts, http: Api): void =>
  http.serve(exportServer, async ({ caller, params: { id = '' }, signal, record }) => {
    parts.formats.require('restorePoints', 'export a server');
    const named = { kind: 'server', id } as const;
    const found = await findSubject(parts, {
      ...named,
      ...(!caller.isAdmin && { projectId: caller.projectId }),
    });
    if (!found || !('server' in found) || !(caller.isAdmin || found.server.projectId === caller.projectId))
      throw missingSubject(named);
    requireRoom(parts.members, 'export a server');
    const recordResult = recordStream({ record }, 'server.export', id);
    const headers = { 'content-type': 'application/octet-stream' };
    return { headers, body: answerOf(parts, found.server, signal, recordResult) };
  });
