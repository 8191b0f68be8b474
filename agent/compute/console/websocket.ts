/** Carries a console over a WebSocket, in binary messages as Nova's proxies do. Loaded on first use. */
import type { IncomingMessage } from 'node:http';
import { type Duplex, pipeline } from 'node:stream';
import { createWebSocketStream, WebSocketServer } from 'ws';
import { messageBytesMax, pingPeriodMs } from './limits.ts';

const server = new WebSocketServer({
  noServer: true,
  clientTracking: false,
  maxPayload: messageBytesMax,
  handleProtocols: (offered) => offered.has('binary') && 'binary',
});

/** Completes the handshake. When either side ends, so does the other. */
export const bridge = (request: IncomingMessage, socket: Duplex, head: Buffer, console: Duplex): void => {
  let isAccepted = false;
  // The callback runs at once, or never if the handshake is invalid or the client has left.
  server.handleUpgrade(request, socket, head, (webSocket) => {
    isAccepted = true;
    const client = createWebSocketStream(webSocket);
    const pings = setInterval(() => webSocket.ping(), pingPeriodMs).unref();
    console.pipe(client);
    pipeline(client, console, () => {
      clearInterval(pings);
      console.destroy();
    });
  });
  if (!isAccepted) console.destroy();
};
