/** Temporary keys, from who asks for one to what it opens. Real clients: `test/e2e/object-clients.test.ts`. */

import { hash } from 'node:crypto';
import test, { type ExecutionContext } from 'ava';
import { hmacSha256Hex } from '../../../agent/base/hmac.ts';
import { scopeOf, signingKey, stringToSign } from '../../../agent/base/signing-key.ts';
import type { Service } from '../../../agent/object/s3/sign/claim.ts';
import { rawAsk } from '../../../agent/object/s3/sign/raw-ask.ts';
import { signV2 } from '../../../agent/object/s3/sign/signature-v2.ts';
import { canonicalRequests } from '../../../agent/object/s3/sign/signature-v4.ts';
import { openSessions } from '../../../agent/object/s3/sts/session.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { fixedKeyring } from '../../fake/keyring.ts';
import { serveS3, text } from './serve.ts';
import { access, principal, secret } from './sign.ts';

interface Key {
  readonly access: string;
  readonly secret: string;
  readonly token?: string;
}
const own: Key = { access, secret };

const cloud = async (t: ExecutionContext) => {
  let aheadMs = 0;
  const s3 = await serveS3(t, { wallMs: () => Date.now() + aheadMs });
  /** With a signature of version 4. */
  const call = (key: Key, method: string, path: string, body = '', service: Service = 's3') => {
    const atMs = Date.now() + aheadMs;
    const time = new Date(atMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    const headers = {
      host: new URL(s3.url).host,
      'x-amz-date': time,
      'x-amz-content-sha256': hash('sha256', body, 'hex'),
      ...(key.token !== undefined && { 'x-amz-security-token': key.token }),
    };
    const signedHeaders = Object.keys(headers).sort();
    const claim = {
      ...({ version: 4, place: 'header', access: key.access, region: 'us-east-1', signature: '' } as const),
      ...{ service, day: time.slice(0, 8), time, atMs, signedHeaders },
    };
    const ask = rawAsk(method, path, Object.entries(headers).flat());
    const [canonical = ''] = canonicalRequests(ask, claim, headers['x-amz-content-sha256']);
    const signature = hmacSha256Hex(signingKey(key.secret, claim), stringToSign(claim, canonical));
    const { host: _host, ...sent } = headers;
    const authorization = `AWS4-HMAC-SHA256 Credential=${key.access}/${scopeOf(claim)}, SignedHeaders=${signedHeaders.join(';')}, Signature=${signature}`;
    return s3.call(method, path, { token: null, headers: { ...sent, authorization }, ...(body && { body }) });
  };
  const ask = (form: Record<string, string>, key = own) =>
    call(key, 'POST', '/', String(new URLSearchParams({ Version: '2011-06-15', ...form })), 'sts');
  return {
    ...s3,
    call,
    ask,
    async assume(form: Record<string, string> = {}): Promise<Key> {
      const { xml, status, text: said } = await ask({ Action: 'AssumeRole', ...form });
      t.is(status, 200, said);
      const part = (name: string): string => text(xml, name) ?? '';
      return { access: part('AccessKeyId'), secret: part('SecretAccessKey'), token: part('SessionToken') };
    },
    pass(ms: number): void {
      aheadMs += ms;
    },
  };
};

const hourMs = 3_600_000;

test('sts: a temporary key opens what its maker’s does, until it ends', async (t) => {
  const { call, assume, pass } = await cloud(t);
  t.is((await call(own, 'PUT', '/reef')).status, 200);
  const key = await assume();
  t.is((await call(key, 'PUT', '/reef/a', 'hello')).status, 200);
  t.is((await call(key, 'GET', '/reef/a')).text, 'hello');
  pass(hourMs - 60_000);
  t.is((await call(key, 'GET', '/reef/a')).status, 200);
  pass(60_000);
  t.is((await call(key, 'GET', '/reef/a')).code, 'ExpiredToken');
  t.is((await call(own, 'GET', '/reef/a')).status, 200);
});

test('sts: neither the key nor its token is good without the other, or changed', async (t) => {
  const { call, assume } = await cloud(t);
  await call(own, 'PUT', '/reef');
  const [key, other] = [await assume(), await assume()];
  const { token = '', ...bare } = key;
  t.is((await call(bare, 'GET', '/reef')).code, 'InvalidAccessKeyId');
  t.is((await call({ ...key, token: other.token ?? '' }, 'GET', '/reef')).code, 'InvalidToken');
  t.is((await call({ ...own, token }, 'GET', '/reef')).code, 'InvalidToken');
  t.is((await call({ ...key, secret }, 'GET', '/reef')).code, 'SignatureDoesNotMatch');
  const bent = `${token.slice(0, 50)}${token[50] === 'A' ? 'B' : 'A'}${token.slice(51)}`;
  for (const wrong of [bent, '', 'x', token.slice(0, 20)])
    t.is((await call({ ...key, token: wrong }, 'GET', '/reef')).code, 'InvalidToken', wrong);
});

test('sts: a key that is gone takes those along that were made with it', async (t) => {
  let holder = { secret, principal };
  const { clock, chance } = fakeRuntime();
  const secretOf = async () => holder;
  const sessions = openSessions({ clock, chance, secretOf }, fixedKeyring(Buffer.alloc(32, 1)));
  const key = sessions.make(access, holder, 900, undefined);
  t.is((await sessions.holderOf(key.access, key.token))?.principal, principal);
  const successors = [
    { secret: 'another', principal },
    { secret, principal: { ...principal, user: { id: 'another' } } },
    { secret, principal: { ...principal, scope: { kind: 'project', id: 'another' } } },
  ];
  for (holder of [undefined, ...successors]) t.is(await sessions.holderOf(key.access, key.token), undefined);
  const foreign = openSessions({ clock, chance, secretOf }, fixedKeyring(Buffer.alloc(32, 2)));
  await t.throwsAsync(foreign.holderOf(key.access, key.token), undefined, 'of another cluster');
});

test('sts: a policy leaves of it what it allows, and is no way around the bucket’s', async (t) => {
  const { call, assume } = await cloud(t);
  await call(own, 'PUT', '/reef');
  for (const name of ['in/a', 'out/a', 'in/kept']) await call(own, 'PUT', `/reef/${name}`, name);
  const statement = (Effect: string, Action: string, Resource: string) => ({ Effect, Action, Resource });
  const Policy = JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      statement('Allow', 's3:GetObject', 'arn:aws:s3:::reef/in/*'),
      statement('Allow', 's3:DeleteObject', 'arn:aws:s3:::reef/in/*'),
      statement('Allow', 'sqs:*', '*'),
    ],
  });
  const key = await assume({ Policy });
  t.is((await call(key, 'GET', '/reef/in/a')).text, 'in/a');
  for (const [method, path] of [
    ['GET', '/reef/out/a'],
    ['PUT', '/reef/in/b'],
    ['GET', '/reef'],
    ['GET', '/'],
    ['PUT', '/other'],
    ['DELETE', '/reef?policy'],
  ] as const)
    t.is(
      (await call(key, method, path, method === 'PUT' ? 'x' : '')).code,
      'AccessDenied',
      `${method} ${path}`,
    );
  const deny = { ...statement('Deny', 's3:DeleteObject', 'arn:aws:s3:::reef/in/kept'), Principal: '*' };
  t.is((await call(own, 'PUT', '/reef?policy', JSON.stringify({ Statement: [deny] }))).status, 204);
  t.is((await call(key, 'DELETE', '/reef/in/a')).status, 204);
  t.is((await call(key, 'DELETE', '/reef/in/kept')).code, 'AccessDenied');
});

test('sts: who asks is told who it is; a temporary key makes no other', async (t) => {
  const { ask, assume, journal } = await cloud(t);
  const key = await assume({ RoleArn: 'arn:aws:iam::p1:role/any', RoleSessionName: 'tide' });
  for (const one of [own, key])
    t.is(text((await ask({ Action: 'GetCallerIdentity' }, one)).xml, 'Account'), 'p1');
  t.is((await ask({ Action: 'GetSessionToken' }, key)).code, 'AccessDenied');
  const told = journal.events.filter(({ action }) => action === 's3.temporary-key');
  t.deepEqual(
    told.map(({ target }) => target),
    [key.access],
  );
});

test('sts: what cannot be is refused in its own words', async (t) => {
  const { ask, call, journal } = await cloud(t);
  const refused = async (form: Record<string, string>, key = own) => (await ask(form, key)).code;
  const role = { Action: 'AssumeRole' };
  t.is(await refused({ Action: 'DecodeAuthorizationMessage' }), 'InvalidAction');
  t.is(await refused({ ...role, DurationSeconds: '60' }), 'ValidationError');
  t.is(await refused({ ...role, RoleArn: 'arn:aws:iam::p2:role/any' }), 'AccessDenied');
  for (const Policy of [
    '{',
    '{"Statement":[{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"}]}',
    'x'.repeat(2049),
  ])
    t.is(await refused({ ...role, Policy }), 'MalformedPolicyDocument', Policy.slice(0, 80));
  t.is(await refused(role, { ...own, access: 'nobody' }), 'InvalidClientTokenId');
  t.is(await refused(role, { ...own, secret: 'another' }), 'SignatureDoesNotMatch');
  const guessed = journal.events.filter(({ action }) => action === 's3.sign-in');
  t.deepEqual(
    guessed.map(({ target, outcome }) => [target, outcome]),
    [
      ['nobody', 'refused'],
      [access, 'refused'],
    ],
  );
  t.is(
    (await call(own, 'POST', '/', 'Action=AssumeRole')).code,
    'AuthorizationHeaderMalformed',
    'signed for S3',
  );
  const bare = await fetch((await cloud(t)).url, { method: 'POST', body: 'Action=AssumeRole' });
  t.is(bare.status, 403);
});

test('sts: a temporary key signs a form until it ends, unless it has a session policy', async (t) => {
  const { call, assume, pass, url } = await cloud(t);
  await call(own, 'PUT', '/reef');
  const post = async (key: Key): Promise<number> => {
    const fields = { bucket: 'reef', key: 'a', 'x-amz-security-token': key.token ?? '' };
    const conditions = Object.entries(fields).map(([name, value]) => ({ [name]: value }));
    const policy = btoa(JSON.stringify({ expiration: '2200-01-01T00:00:00Z', conditions }));
    const signed = { ...fields, policy, awsaccesskeyid: key.access, signature: signV2(key.secret, policy) };
    const body = new FormData();
    for (const [name, value] of Object.entries(signed)) body.set(name, value);
    body.set('file', new Blob(['hello']));
    return (await fetch(`${url}/reef`, { method: 'POST', body })).status;
  };
  const key = await assume();
  t.is(await post(key), 204);
  const Policy = JSON.stringify({ Statement: { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' } });
  t.is(await post(await assume({ Policy })), 403);
  pass(2 * hourMs);
  t.is(await post(key), 400);
});
