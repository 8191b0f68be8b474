/** Connects the terminal to a server's serial console. */
import { text } from 'node:stream/consumers';
import type { WebSocket } from 'ws';
import { ShoalError } from '../../proto/error.ts';
import type { Client } from '../client.ts';
import { streamedOutput } from '../output.ts';

/** Ctrl+], as in telnet and virsh. */
const escapeByte = 0x1d;
/** Once piped input has ended, the session ends after this long without output. */
const quietMs = 2_000;
/** RFC 6455: the connection ended without a closing handshake. */
const abnormalClosure = 1006;

const forwardInput = (socket: WebSocket): void => {
  const { stdin } = process;
  if (stdin.isTTY) {
    stdin.setRawMode(true);
    process.stderr.write('Connected. Press Enter for a prompt, and Ctrl+] to leave.\n');
  }
  stdin.on('data', (bytes: Buffer) => {
    const escapeAt = bytes.indexOf(escapeByte);
    stdin.pause();
    if (escapeAt < 0) socket.send(bytes, () => stdin.resume());
    else socket.send(bytes.subarray(0, escapeAt), () => socket.close());
  });
  stdin.on('end', () => {
    const quiet = setTimeout(() => socket.close(), quietMs).unref();
    socket.on('message', () => quiet.refresh());
  });
  socket.on('close', () => {
    if (stdin.isTTY) {
      stdin.setRawMode(false);
      process.stderr.write('\nDisconnected.\n');
    }
    stdin.destroy();
  });
};

/** Resolves when the user leaves, the server stops or another session takes over. */
export const runConsole = async (api: Client, serverId: string): Promise<void> => {
  const body = { remote_console: { protocol: 'serial', type: 'serial' } };
  const { remote_console } = await api.compute
    .at('2.6')
    .call('POST /servers/:serverId/remote-consoles', { serverId, body });
  const { WebSocket } = await import('ws');
  // The answer names `publicUrl`, whose certificate this login may not accept. Every host serves every console.
  const url = remote_console.url.replace(/^.*(?=\/console\/socket\?)/, api.origin.replace(/^http/, 'ws'));
  const socket = new WebSocket(url, 'binary', url.startsWith('wss:') ? api.tlsOptions() : {});
  await new Promise<void>((resolve, reject) => {
    const fail = (message: string): void => reject(new ShoalError('UNREACHABLE', message));
    socket.on('open', () => forwardInput(socket));
    socket.on('message', (bytes: Buffer) => streamedOutput().write(bytes));
    socket.on('unexpected-response', (_request, response) => text(response).then(fail, reject));
    socket.on('error', (error) => fail(`Cannot reach the console: ${error.message}`));
    socket.on('close', (code) =>
      code === abnormalClosure ? fail('The connection to the console was lost') : resolve(),
    );
  });
};
