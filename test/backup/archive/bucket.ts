/** A bucket of shoal's own S3, behind a proxy that injects faults. */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { serveS3 } from '../../object/s3/serve.ts';
import { access, principal, secret } from '../../object/s3/sign.ts';

export const refuse =
  (status, code, more = '') =>
  (_, answer) =>
    answer.writeHead(status).end(`<Error><Code>${code}</Code>${more}</Error>`);

export const startBucket = async (t, { isLocked = false } = {}) => {
  const s3 = await serveS3(t);
  const token = `member:${principal.scope.id}`;
  const call = (method, path, more = {}) => s3.call(method, `/vault${path}`, { token, ...more });
  await call('PUT', '', { headers: isLocked ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {} });
  const proxy = { faults: [], rule: (_) => undefined, requests: [] };
  const server = createServer((asked, answer) => {
    proxy.requests.push(`${asked.method} ${asked.url}`);
    const fault = proxy.faults.shift() ?? proxy.rule(asked);
    if (fault) return fault(asked, answer);
    const { method, headers } = asked;
    asked.pipe(
      request(s3.url + asked.url, { method, headers }, (got) =>
        got.pipe(answer.writeHead(got.statusCode, got.headers)),
      ),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const address = {
    url: 's3://vault/ site+ü/a',
    endpoint: `http://127.0.0.1:${server.address().port}/`,
    credentials: { accessKeyId: access, secretAccessKey: secret },
  };
  const pathOf = (name) => `/${encodeURIComponent(' site+ü')}/a/${name}`;
  return { address, proxy, call, pathOf };
};
