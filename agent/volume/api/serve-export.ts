import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ExportEvent,
  type ExportedVolume,
  endExport,
  exportVolume,
} from '../../../proto/rest/volume/export.ts';
import { frame } from '../../http/frame.ts';
import { socketIdleMs } from '../../http/limits.ts';
import type { ApiServer } from '../../http/port.ts';
import type { Journal } from '../../journal/port.ts';
import type { LocalExports } from '../local-exports.ts';

const lineOf = (event: ExportEvent): Uint8Array => Buffer.from(`${JSON.stringify(event)}\n`);

/** The server closes an idle connection, which would end the export. So it sends spaces, which JSON ignores. */
export async function* exportEvents(
  volume: ExportedVolume,
  ended: Promise<string>,
  heartbeatMs: number = socketIdleMs / 5,
): AsyncGenerator<Uint8Array> {
  yield lineOf({ serving: volume });
  while ((await Promise.race([ended, sleep(heartbeatMs, null, { ref: false })])) === null)
    yield Buffer.from(' ');
  yield lineOf({ ended: await ended });
}

export const serveExport = (
  socket: ApiServer,
  localExports: LocalExports,
  journal: Pick<Journal, 'append'>,
): void => {
  const { serve } = frame(socket, journal);
  serve(endExport, async ({ params }) => {
    localExports.end(params.volumeId ?? '');
    return {};
  });
  serve(exportVolume, async ({ body, signal, record }) => {
    const { volume, ended } = await localExports.open(body.volume, body.socketPath, signal);
    record('volume.serve', volume.id);
    return { headers: { 'content-type': 'application/x-ndjson' }, body: exportEvents(volume, ended) };
  });
};
