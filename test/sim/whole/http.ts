/** HTTP without sockets or a parser. Routing, authentication, bodies and answers are the agent's. */
import { EventEmitter } from 'node:events';
import { Readable } from 'node:stream';
import type { OpenServer } from '../../../agent/http/http-server.ts';
import { minuteMs } from '../../../proto/units.ts';
import type { Host } from '../node.ts';
import type { World } from '../world.ts';
import type { Box } from './box.ts';

export interface Answer {
  /** 0: none came. The request may still take effect. */
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
  readonly json?: unknown;
}

const timeoutMs = minuteMs;

/** The admin socket has the port `socket`. */
export const simServer =
  (host: Host, box: Box): OpenServer =>
  (_parts, serve) => {
    let port: number | string;
    return {
      serveUpgrade() {},
      closeIdle() {},
      async start(address) {
        port = address.port ?? 'socket';
        box.ports[port] = {
          take: host.guard((raw, reply) => {
            host.world.wake();
            serve(raw, reply);
          }),
        };
        return { url: `http://${box.address}:${port}`, port };
      },
      twin: async () => ({ drain() {}, closeIdle() {}, close: async () => {} }),
      stop: async () => void delete box.ports[port],
    };
  };

/** `onText` gets the body as it comes. Aborting `signal` closes the connection, as does the end of the agent. */
export const exchange = (world: World, box: Box, port, request): Promise<Answer> => {
  const { method, path, headers, body = '', onText, signal } = request;
  const { promise, resolve } = Promise.withResolvers<Answer>();
  const answer = { status: 0, headers: {}, text: '' };
  const socket = Object.assign(new EventEmitter(), { remoteAddress: '192.0.2.1', destroyed: false });
  const raw = Object.assign(new Readable({ read() {} }), {
    method,
    url: path,
    httpVersion: '1.1',
    headers: {
      host: `${box.address}:${port}`.replace(':socket', ''),
      'content-length': String(Buffer.byteLength(body)),
      ...headers,
    },
    complete: true,
    socket,
  });
  raw.rawHeaders = Object.entries(raw.headers).flat();
  if (body) raw.push(body);
  raw.push(null);

  const close = (isWhole) => {
    if (!box.connections.delete(close)) return;
    Object.assign(reply, { destroyed: true, writableFinished: isWhole });
    socket.destroyed = true;
    if (box.node.program === program) for (const each of [socket, reply]) each.emit('close');
    world.after(0.5, () => {
      world.wake();
      const isJson = isWhole && answer.headers['content-type']?.startsWith('application/json') && answer.text;
      resolve({
        ...answer,
        ...(isJson && { json: JSON.parse(answer.text) }),
        ...(!isWhole && { status: 0 }),
      });
    });
  };
  const write = (bytes = '') => {
    answer.text += Buffer.from(bytes).toString();
    onText?.(answer.text);
  };
  const reply = Object.assign(new EventEmitter(), {
    req: raw,
    socket,
    writeHead(status, fields) {
      answer.status = status;
      for (let at = 0; at < fields.length; at += 2) answer.headers[fields[at].toLowerCase()] = fields[at + 1];
    },
    write(bytes, done) {
      write(bytes);
      done();
    },
    end(bytes) {
      write(bytes);
      close(true);
    },
    destroy: () => close(false),
  });
  const { program } = box.node;
  const giveUp = () => {
    world.wake();
    close(false);
  };
  box.connections.add(close);
  signal?.addEventListener('abort', giveUp);
  if (!signal) world.after(timeoutMs, giveUp);
  world.after(0.5, () =>
    box.ports[port] && box.node.program === program ? box.ports[port].take(raw, reply) : giveUp(),
  );
  return promise;
};
