import { type ExportEvent, endExport, exportVolume } from '../../../proto/rest/volume/export.ts';
import { frame } from '../../http/frame.ts';
import type { ApiServer } from '../../http/port.ts';
import type { Journal } from '../../journal/port.ts';
import type { LocalExports } from '../local-exports.ts';

const lineOf = (event: ExportEvent): Uint8Array => Buffer.from(`${JSON.stringify(event)}\n`);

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
    async function* events(): AsyncGenerator<Uint8Array> {
      yield lineOf({ serving: volume });
      yield lineOf({ ended: await ended });
    }
    return { headers: { 'content-type': 'application/x-ndjson' }, body: events() };
  });
};
