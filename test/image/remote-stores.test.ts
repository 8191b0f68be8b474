/** The Swift and S3 stores, against shoal's own object service in this process. */
import { randomBytes } from 'node:crypto';
import { buffer, json } from 'node:stream/consumers';
import test from 'ava';
import { verified } from '../../agent/image/digests.ts';
import { openS3Store } from '../../agent/image/store/s3.ts';
import { openStores } from '../../agent/image/store/stores.ts';
import { openSwiftStore } from '../../agent/image/store/swift.ts';
import { logInToSwift } from '../../agent/image/store/swift-login.ts';
import { MiB } from '../../proto/units.ts';
import { fakeRuntime } from '../fake/http.ts';
import { serveS3, texts } from '../object/s3/serve.ts';
import { access, principal, secret } from '../object/s3/sign.ts';
import { serveObjects } from '../object/serve.ts';
import { serveWeb } from './web.ts';

const { signal } = new AbortController();

/** `whileStored` runs when the store has the keys `empty` and `full`. */
const checkRoundTrip = async (t, store, length, whileStored) => {
  const contents = { empty: Buffer.alloc(0), full: Buffer.alloc(length, randomBytes(251)) };
  await store.delete('full', signal);
  for (const [key, bytes] of Object.entries(contents)) {
    await store.put(key, [bytes], signal);
    t.is(await store.size(key, signal), bytes.length);
    t.true(bytes.equals(await buffer(await store.get(key, signal))));
  }
  t.deepEqual(
    await buffer(await store.get('full', signal, { start: 3, end: 9 })),
    contents.full.subarray(3, 9),
  );
  await whileStored();
  for (const key of Object.keys(contents)) await store.delete(key, signal);
  await t.throwsAsync(store.get('full', signal), { code: 'NOT_FOUND' });
};

test('Swift keeps an image in segments, which go with it, and a token is used until it expires', async (t) => {
  const { call, storage } = await serveObjects(t);
  const logins = [];
  let token = 'expired';
  const { url } = await serveWeb(t, {
    '/v3/auth'({ headers }, response) {
      logins.push(`${headers['x-auth-user']}:${headers['x-auth-key']}`);
      response.writeHead(200, { 'x-auth-token': token, 'x-storage-url': storage }).end();
    },
  });
  const store = openSwiftStore(fakeRuntime(), { url: `${url}/v3/auth`, user: 'u', secret: 's' }, 1);
  await t.throwsAsync(store.delete('full', signal), { message: /401/ });
  token = 'member:p1';
  await store.delete('full', signal);
  t.deepEqual(logins, ['u:s', 'u:s']);
  const names = async () => (await call('GET', '/images')).text();
  await checkRoundTrip(t, store, MiB + 1, async () => t.is(await names(), 'empty\nfull\nfull/0\nfull/1\n'));
  t.is(await names(), '');
});

test("S3 keeps an image in a bucket that is created for it, and a deletion aborts only that key's uploads", async (t) => {
  const { url, call } = await serveS3(t, { region: 'north' });
  const owner = { token: `member:${principal.scope.id}` };
  const store = openS3Store(fakeRuntime(), { url, user: access, secret, region: 'north' }, 5 * MiB);
  await checkRoundTrip(t, store, 5 * MiB + 1, async () => {
    for (const key of ['full', 'other']) await call('POST', `/images/${key}?uploads`, owner);
  });
  t.deepEqual(texts((await call('GET', '/images?uploads', owner)).xml, 'Key'), ['other']);
});

test("a login through Keystone takes the public object-store endpoint of the store's region", async (t) => {
  const endpoint = (kind, region) => ({ interface: kind, region, url: `${kind}-${region}` });
  const endpoints = [endpoint('admin', 'a'), endpoint('public', 'a'), endpoint('public', 'b')];
  let answer = JSON.stringify({
    token: {
      catalog: [
        { type: 'image', endpoints: [] },
        { type: 'object-store', endpoints },
      ],
    },
  });
  let seen = [];
  const { url } = await serveWeb(t, {
    async '/v3/auth/tokens'(request, response) {
      seen = [request.method, request.headers['content-type'], (await json(request)).auth];
      response.writeHead(201, { 'x-subject-token': 't' }).end(answer);
    },
  });
  const logIn = (more?) =>
    logInToSwift(fakeRuntime(), { url: `${url}/v3`, user: 'u', secret: 's', project: 'p', ...more }, signal);
  t.deepEqual(await logIn(), { token: 't', accountUrl: 'public-a' });
  const domain = { name: 'Default' };
  const identity = { methods: ['password'], password: { user: { name: 'u', password: 's', domain } } };
  t.deepEqual(seen, ['POST', 'application/json', { identity, scope: { project: { name: 'p', domain } } }]);
  t.is((await logIn({ url: `${url}/v3/`, region: 'b' })).accountUrl, 'public-b');
  for (answer of ['<html>', '{"token":{}}', '{"token":{"catalog":[]}}'])
    await t.throwsAsync(logIn(), { message: /no object-store endpoint/ });
});

test('the stores follow the settings, and each is opened once', async (t) => {
  const { url } = await serveWeb(t, {
    '/chunked': (_, response) => response.write('x', () => response.end()),
  });
  const settings = {};
  const stores = openStores({ runtime: fakeRuntime() }, settings);
  const cluster = { id: 'cluster', description: "The cluster's own store" };
  t.deepEqual(stores.list(), [{ ...cluster, default: 'true' }]);
  t.throws(() => stores.get('a'), { code: 'CONFLICT' });
  const imageStores = [
    { name: 'a', type: 's3', url },
    { name: 'b', type: 'swift', url, description: 'Far' },
  ];
  Object.assign(settings, { imageStores, imageDefaultStore: 'b', imageUrls: [url] });
  t.deepEqual(stores.list(), [
    cluster,
    { id: 'a', description: 's3' },
    { id: 'b', description: 'Far', default: 'true' },
    { id: 'http', description: 'Web servers', 'read-only': 'true' },
  ]);
  for (const name of ['a', 'b']) t.is(stores.get(name).put, stores.get(name).put);
  await t.throwsAsync(stores.get('http').size(`${url}/chunked`, signal), { code: 'UNREACHABLE' });
});

test('a reader never gets the last piece of an image that is wrong, nor bytes beyond its size', async (t) => {
  for (const [expected, passed] of [
    [{ bytes: 6 }, 'abcdef'],
    [{ bytes: 6, md5: 'x' }, 'abcd!'],
    [{ bytes: 3 }, 'ab!'],
    [{ bytes: 4 }, 'ab!'],
  ]) {
    const [source, seen] = [['ab', 'cd', 'ef', ''].map((text) => Buffer.from(text)), []];
    await Array.fromAsync(verified(source, expected), (piece) => seen.push(piece)).catch(() =>
      seen.push('!'),
    );
    t.is(seen.join(''), passed);
  }
});
