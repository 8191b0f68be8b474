/** `shoal volume serve`: the local agent exports the volume for as long as this command stays connected. */
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { ExportEvent, ExportedVolume } from '../../proto/rest/volume/export.ts';
import { connectLocal } from '../operator.ts';
import { type Format, printOne } from '../output.ts';

const announce = (format: Format, { id, name, sizeGib }: ExportedVolume, socket: string): void => {
  const uri = `nbd+unix:///?socket=${encodeURIComponent(socket).replaceAll('%2F', '/')}`;
  printOne(format, { id, name, size: sizeGib, socket, uri });
  process.stderr.write('Serving. Press Ctrl+C to stop.\n');
};

export const serveVolume = async (
  volume: string,
  { data, socket }: { data: string; socket: string },
  format: Format,
): Promise<void> => {
  const socketPath = resolve(socket);
  const leave = new AbortController();
  const agent = await connectLocal(data);
  const { body } = await agent.send('POST /admin/volume-exports', {
    body: { volume, socketPath },
    signal: leave.signal,
  });
  let reason = 'the agent has stopped';
  let isStopping = false;
  try {
    for await (const line of createInterface({ input: Readable.from(body ?? []) })) {
      const event = JSON.parse(line) as ExportEvent;
      if ('ended' in event) {
        if (isStopping) return;
        reason = event.ended;
        break;
      }
      // Stopping this way waits until the volume is flushed and free. A second signal ends the command at once.
      for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
        process.once(signal, () => {
          isStopping = true;
          agent
            .call('DELETE /admin/volume-exports/:volumeId', { volumeId: event.serving.id })
            .catch(() => leave.abort());
        });
      announce(format, event.serving, socketPath);
    }
  } catch (error) {
    if (!hasCode(error, 'UNREACHABLE')) throw error;
  }
  throw new ShoalError('UNREACHABLE', `Volume "${volume}" is no longer served: ${reason}`);
};
