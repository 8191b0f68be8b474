/** Signs a request to S3 with signature version 4. */
import { createHmac, hash } from 'node:crypto';

export const signed = ({ access, secret }, method, url, body, nowMs = Date.now()) => {
  const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = [
    time.slice(0, 8),
    'us-east-1',
    method === 'POST' && url.pathname === '/' ? 'sts' : 's3',
    'aws4_request',
  ];
  const query = [...url.searchParams].map(([name, value]) => `${name}=${encodeURIComponent(value)}`).sort();
  return (extra) => {
    const headers = {
      ...extra,
      host: url.host,
      'x-amz-content-sha256': hash('sha256', body),
      'x-amz-date': time,
    };
    const names = Object.keys(headers).sort();
    const lines = names.map((name) => `${name}:${headers[name]}\n`).join('');
    const canonical = [method, url.pathname, query.join('&'), lines, names.join(';'), hash('sha256', body)];
    const text = ['AWS4-HMAC-SHA256', time, scope.join('/'), hash('sha256', canonical.join('\n'))].join('\n');
    const signature = [...scope, text].reduce(
      (key, part) => createHmac('sha256', key).update(part).digest(),
      `AWS4${secret}`,
    );
    const authorization = `AWS4-HMAC-SHA256 Credential=${access}/${scope.join('/')}, SignedHeaders=${names.join(';')}, Signature=${signature.toString('hex')}`;
    return { ...headers, authorization };
  };
};
