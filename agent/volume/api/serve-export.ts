import { type ExportEvent, endExport, exportVolume } from '../../../proto/rest/volume/export.ts';
import { type ApiServer, actorOf, principalOf } from '../../http/port.ts';
import type { Journal } from '../../journal/port.ts';
import type { LocalExports } from '../local-exports.ts';

const lineOf = (event: ExportEvent): Uint8Array => Buffer.from(`${JSON.stringify(event)}\n`);

export const serveExport = (
  socket: ApiServer,
  localExports: LocalExports,
  journal: Pick<Journal, 'append'>,
): void => {
  socket.serve(endExport, async ({ params }) => {
    localExports.end(params.volumeId ?? '');
    return {};
  });
  socket.serve(exportVolume, async (request) => {
    const { body, requestId, signal } = request;
    const { volume, ended } = await localExports.open(body.volume, body.socketPath, signal);
    journal.append({
      requestId,
      actor: actorOf(principalOf(request)),
      action: 'volume.serve',
      target: volume.id,
      outcome: 'done',
    });
    async function* events(): AsyncGenerator<Uint8Array> {
      yield lineOf({ serving: volume });
      yield lineOf({ ended: await ended });
    }
    return { headers: { 'content-type': 'application/x-ndjson' }, body: events() };
  });
};
