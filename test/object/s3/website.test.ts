/** A bucket as a website: index and error pages, redirects, and that no key opens anything there. */
import { type IncomingHttpHeaders, request } from 'node:http';
import test, { type ExecutionContext } from 'ava';
import { exchange } from '../../fake/exchange.ts';
import { type S3Answer, serveS3, text } from './serve.ts';

interface Page {
  readonly status: number;
  readonly location: string | undefined;
  readonly type: string | undefined;
  readonly body: string;
  readonly headers: IncomingHttpHeaders;
}

const site = async (t: ExecutionContext) => {
  const s3 = await serveS3(t);
  const { call, port } = s3;
  await call('PUT', '/photos');
  const policy = {
    Version: '2012-10-17',
    Statement: [
      { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*' },
    ],
  };
  await call('PUT', '/photos?policy', { body: JSON.stringify(policy) });
  for (const [key, type] of [
    ['index.html', 'text/html'],
    ['reef/index.html', 'text/html'],
    ['lost.html', 'text/html'],
    ['a%20b.txt', 'text/plain'],
  ] as const)
    await call('PUT', `/photos/${key}`, { body: `this is ${key}`, headers: { 'content-type': type } });
  return {
    ...s3,
    set: (inner: string): Promise<S3Answer> =>
      call('PUT', '/photos?website', { body: `<WebsiteConfiguration>${inner}</WebsiteConfiguration>` }),
    visit: (
      path: string,
      method = 'GET',
      host = 'photos.s3-website.s3.example.org',
      more = {},
    ): Promise<Page> =>
      new Promise((resolve, reject) => {
        request(
          { port, host: '127.0.0.1', path, method, headers: { host, 'x-test-token': 'member:p1', ...more } },
          (answer) => {
            const pieces: Buffer[] = [];
            answer.on('data', (piece: Buffer) => pieces.push(piece));
            answer.on('end', () =>
              resolve({
                status: answer.statusCode ?? 0,
                location: answer.headers.location,
                type: answer.headers['content-type'],
                headers: answer.headers,
                body: Buffer.concat(pieces).toString(),
              }),
            );
          },
        )
          .on('error', reject)
          .end();
      }),
  };
};

const index = '<IndexDocument><Suffix>index.html</Suffix></IndexDocument>';

test('a folder shows its index, and a folder without its slash is sent on', async (t) => {
  const { set, visit, call } = await site(t);
  t.is((await visit('/')).status, 404, 'no website yet');
  t.is((await set(index)).status, 200);
  t.is(text((await call('GET', '/photos?website')).xml, 'Suffix'), 'index.html');
  const front = await visit('/');
  t.is(front.body, 'this is index.html');
  t.is(front.type, 'text/html');
  t.is((await visit('/reef/')).body, 'this is reef/index.html');
  t.is((await visit('/a%20b.txt')).body, 'this is a%20b.txt');
  const folder = await visit('/reef');
  t.is(folder.status, 302);
  t.is(folder.location, '/reef/');
  t.is((await visit('/', 'GET', 'photos.s3-website.localhost')).body, 'this is index.html');
  t.is((await call('DELETE', '/photos?website')).status, 204);
  t.is((await call('GET', '/photos?website')).code, 'NoSuchWebsiteConfiguration');
});

test('what is not there is a page: S3’s, or the bucket’s own', async (t) => {
  const { set, visit } = await site(t);
  await set(index);
  const plain = await visit('/none');
  t.is(plain.status, 404);
  t.regex(plain.body, /<h1>404 NoSuchKey<\/h1>/);
  await set(`${index}<ErrorDocument><Key>lost.html</Key></ErrorDocument>`);
  const own = await visit('/none');
  t.is(own.status, 404);
  t.is(own.body, 'this is lost.html');
  t.is((await visit('/', 'PUT')).status, 405);
  t.is((await visit('/', 'GET', 'none.s3-website.s3.example.org')).status, 404);
});

test('rules and objects send readers on', async (t) => {
  const { set, visit, call } = await site(t);
  const rule = (condition: string, redirect: string): string =>
    `<RoutingRule><Condition>${condition}</Condition><Redirect>${redirect}</Redirect></RoutingRule>`;
  await set(
    `${index}<RoutingRules>${rule('<KeyPrefixEquals>docs/</KeyPrefixEquals>', '<ReplaceKeyPrefixWith>documents/</ReplaceKeyPrefixWith>')}${rule('<HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals>', '<HostName>other.example.org</HostName><Protocol>https</Protocol><HttpRedirectCode>302</HttpRedirectCode><ReplaceKeyWith>gone</ReplaceKeyWith>')}</RoutingRules>`,
  );
  t.like(await visit('/docs/a'), { status: 301, location: '/documents/a' });
  t.like(await visit('/none'), { status: 302, location: 'https://other.example.org/gone' });
  await call('PUT', '/photos/moved', { body: '', headers: { 'x-amz-website-redirect-location': '/reef/' } });
  t.like(await visit('/moved'), { status: 301, location: '/reef/' });
  t.is((await call('HEAD', '/photos/moved')).headers.get('x-amz-website-redirect-location'), '/reef/');
  t.is(
    (await call('PUT', '/photos/x', { body: '', headers: { 'x-amz-website-redirect-location': 'reef' } }))
      .code,
    'InvalidRedirectLocation',
  );
  await set('<RedirectAllRequestsTo><HostName>example.net</HostName></RedirectAllRequestsTo>');
  t.like(await visit('/a/b'), { status: 301, location: 'http://example.net/a/b' });
  t.is((await visit('/a?x=%26&y')).location, 'http://example.net/a?x=%26&y');
  await set('<RedirectAllRequestsTo><HostName>łódź.example:81</HostName></RedirectAllRequestsTo>');
  t.is(Buffer.from((await visit('/a')).location, 'latin1').toString(), 'http://łódź.example:81/a');
});

test('what is private stays so, and settings that cannot be are refused', async (t) => {
  const { set, visit, call } = await site(t);
  await set(index);
  await call('DELETE', '/photos?policy');
  t.is((await visit('/')).status, 403);
  t.is((await visit('/none')).status, 403);
  t.is((await set('')).code, 'MalformedXML');
  t.is((await set('<IndexDocument><Suffix>a/b</Suffix></IndexDocument>')).code, 'InvalidArgument');
  t.is(
    (
      await set(
        `${index}<RoutingRules><RoutingRule><Redirect><HttpRedirectCode>200</HttpRedirectCode></Redirect></RoutingRule></RoutingRules>`,
      )
    ).code,
    'InvalidRequest',
  );
});

test('a redirect escapes the key, keeps what the rule says, and stays on the site', async (t) => {
  const { call, set, visit } = await site(t);
  const rule = (from: string, to: string): string =>
    `<RoutingRule><Condition><KeyPrefixEquals>${from}</KeyPrefixEquals></Condition><Redirect><ReplaceKeyPrefixWith>${to}</ReplaceKeyPrefixWith></Redirect></RoutingRule>`;
  await set(
    `<IndexDocument><Suffix>index.html</Suffix></IndexDocument><RoutingRules>${rule('old/', '')}${rule('app/', '#!/')}${rule('in/', 'a%20?to=%2F&amp;é=')}</RoutingRules>`,
  );
  await call('PUT', '/photos/c%23/index.html', { body: 'sharp' });
  t.is((await visit('/old/a%3F%23b')).location, '/a%3F%23b');
  t.is((await visit('/old//other.example')).location, '/%2Fother.example');
  t.is((await visit('/app/a')).location, '/#!/a');
  t.is((await visit('/old/a?v=1')).location, '/a?v=1');
  t.is((await visit('/in/a?v=1')).location, '/a%2520?to=%2F&%C3%A9=a');
  t.is((await visit('/c%23')).location, '/c%23/');
});

test('a missing page is 404 just where the public would get it if it were there', async (t) => {
  const { call, set, visit, swift } = await site(t);
  await set(index);
  const rule = (Effect: string, keys: string, more = {}) => ({
    ...{ Effect, Principal: '*', Action: 's3:GetObject', ...more },
    Resource: `arn:aws:s3:::photos/${keys}`,
  });
  const from = (range: string) => ({ Condition: { IpAddress: { 'aws:SourceIp': range } } });
  const [seen, paths] = [new Set<number>(), ['/new', '/new/', '/reef/new', '/reef/own/new']];
  for (const readList of ['', '.r:*'])
    for (const Statement of [
      [rule('Allow', 'reef/*'), rule('Deny', 'reef/own/*')],
      [rule('Allow', '*.html')],
      [rule('Allow', '*', from('127.0.0.0/8'))],
      [rule('Allow', '*', from('10.0.0.0/8'))],
      [rule('Allow', '*', { Principal: { AWS: 'p2' } })],
    ]) {
      await exchange(`${swift}/photos`, 'POST', {
        'x-auth-token': 'member:p1',
        'x-container-read': readList,
      });
      t.is((await call('PUT', '/photos?policy', { body: JSON.stringify({ Statement }) })).status, 204);
      for (const path of paths) {
        const key = `/photos${path.replace(/\/$/, '/index.html')}`;
        await call('PUT', key);
        const { status } = await visit(path);
        await call('DELETE', key);
        seen.add(status);
        const label = JSON.stringify([path, readList, Statement]);
        t.is((await visit(path)).status, status === 200 ? 404 : 403, label);
        if (!readList)
          t.is((await call('GET', key, { token: null })).status, 403, 'the API asks for ListBucket');
      }
    }
  t.deepEqual([...seen].sort(), [200, 403]);
});

test('a rule for 403 catches a missing page, unless there is one for 404', async (t) => {
  const { set, visit } = await site(t);
  const rule = (status: number): string =>
    `<RoutingRule><Condition><HttpErrorCodeReturnedEquals>${status}</HttpErrorCodeReturnedEquals></Condition><Redirect><ReplaceKeyWith>${status}</ReplaceKeyWith></Redirect></RoutingRule>`;
  await set(`${index}<RoutingRules>${rule(403)}</RoutingRules>`);
  t.is((await visit('/none')).location, '/403');
  await set(`${index}<RoutingRules>${rule(403)}${rule(404)}</RoutingRules>`);
  t.is((await visit('/none')).location, '/404');
});

test('no condition or range of a request applies to the error page', async (t) => {
  const { set, visit } = await site(t);
  await set(`${index}<ErrorDocument><Key>lost.html</Key></ErrorDocument>`);
  const { etag, 'last-modified': date } = (await visit('/none')).headers;
  for (const headers of [
    { 'if-none-match': etag },
    { 'if-modified-since': date },
    { 'if-match': '"other"' },
    { 'if-unmodified-since': new Date(0).toUTCString() },
    { range: 'bytes=0-1', 'if-range': etag },
    { range: 'bytes=99-' },
  ]) {
    t.is(
      (await visit('/none', 'GET', undefined, headers)).body,
      'this is lost.html',
      JSON.stringify(headers),
    );
    t.is((await visit('/reef', 'GET', undefined, headers)).location, '/reef/', JSON.stringify(headers));
  }
});

test('the CORS rules of the bucket hold for each kind of answer of its site', async (t) => {
  const { call, set, visit } = await site(t);
  await set(index);
  await call('PUT', '/photos?cors', {
    body: '<CORSConfiguration><CORSRule><AllowedOrigin>http://a</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>',
  });
  const from = async (origin: string, path: string, method = 'GET') => {
    const more = method === 'OPTIONS' && { 'access-control-request-method': 'GET' };
    const { status, headers } = await visit(path, method, undefined, { origin, ...more });
    return [status, headers['access-control-allow-origin']];
  };
  for (const [path, status] of Object.entries({ '/': 200, '/reef': 302, '/none': 404 })) {
    t.deepEqual(await from('http://a', path), [status, 'http://a']);
    t.deepEqual(await from('http://b', path), [status, undefined]);
  }
  t.deepEqual(await from('http://a', '/', 'OPTIONS'), [200, 'http://a']);
  t.deepEqual(await from('http://b', '/', 'OPTIONS'), [403, undefined]);
});
