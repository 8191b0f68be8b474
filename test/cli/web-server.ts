/** A web server on loopback whose paths a test fills with files or handlers. */
import { once } from 'node:events';
import { createServer } from 'node:http';

export const startWebServer = async (t) => {
  const [paths, requests] = [{}, []];
  const server = createServer((request, response) => {
    requests.push(request);
    const found = paths[request.url];
    if (typeof found === 'function') found(response, request);
    else response.writeHead(found === undefined ? 404 : 200).end(found);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return { origin: `http://127.0.0.1:${server.address().port}`, paths, requests };
};

export const redirect = (location) => (response) => response.writeHead(302, { location }).end();
