/** A web server on loopback for the tests' images. */
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';

/** Bytes are served whole, a string is a redirect, and a function answers by itself. Other paths get 404. */
export const serveWeb = async (
  t: ExecutionContext,
  paths: Record<string, Uint8Array | string | RequestListener>,
) => {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    requests.push(request.url ?? '');
    const found = paths[request.url ?? ''];
    if (typeof found === 'function') found(request, response);
    else if (typeof found === 'string') response.writeHead(302, { location: found }).end();
    else response.writeHead(found ? 200 : 404, { 'content-length': found?.length ?? 0 }).end(found);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests, paths };
};
