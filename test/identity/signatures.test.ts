/** Signatures over the texts that AWS and RFC 5849 prescribe, one-time codes, and tokens across a rotation. */
import { createHmac, hash } from 'node:crypto';
import test from 'ava';
import { signedAtMs, verifyEc2, verifyS3 } from '../../agent/identity/ec2-signature.ts';
import { parseOauth, verifyOauth } from '../../agent/identity/oauth-signature.ts';
import { rotatingSigner } from '../../agent/identity/rotating-signer.ts';
import { issueToken, readToken } from '../../agent/identity/token.ts';
import { totpCode, verifyTotp } from '../../agent/identity/totp.ts';
import { fakeRoster } from './world.ts';

const mac = (key, text, algorithm = 'sha256') => createHmac(algorithm, key).update(text).digest();
const signV4 = (scope, text) =>
  [...scope.split('/'), text].reduce((key, part) => mac(key, part), 'AWS4s').toString('hex');
const [date, algorithm] = ['20300102T030405Z', 'AWS4-HMAC-SHA256'];

test('EC2 signatures 0, 1 and 2 cover their parameters in the order of their version', (t) => {
  for (const [SignatureVersion, text, isValid] of [
    ['0', '', true],
    ['1', 'ax ySignatureMethodHmacSHA1SignatureVersion1Z1', true],
    ['2', 'GET\nh\n/\nSignatureMethod=HmacSHA1&SignatureVersion=2&Z=1&a=x%20y', true],
    ['3', 'GET\nh\n/\nSignatureMethod=HmacSHA1&SignatureVersion=3&Z=1&a=x%20y', false],
  ]) {
    const params = { SignatureVersion, Z: 1, a: 'x y', SignatureMethod: 'HmacSHA1' };
    const request = {
      verb: 'GET',
      host: 'h',
      path: '/',
      params,
      signature: mac('s', text, 'sha1').toString('base64'),
    };
    for (const headers of [null, { Authorization: 'Basic', other: algorithm }])
      t.is(verifyEc2('s', { ...request, headers }), isValid, text);
  }
});

test("signature 4 may stand in the query, and covers a POST's body in place of its parameters", (t) => {
  const scope = '20300102/r/ec2/aws4_request';
  const query = `X-Amz-Algorithm=${algorithm}&X-Amz-Credential=k%2F${encodeURIComponent(scope)}&X-Amz-Date=${date}&X-Amz-SignedHeaders=a%3Bhost`;
  const params = Object.fromEntries(new URLSearchParams(`${query}&X-Amz-Signature=x`));
  for (const [verb, signed, body_hash] of [
    ['GET', query],
    ['POST', '', 'abc'],
  ]) {
    const canonical = `${verb}\n/\n${signed}\na:b\nhost:h\n\na;host\n${body_hash ?? hash('sha256', '')}`;
    const signature = signV4(scope, `${algorithm}\n${date}\n${scope}\n${hash('sha256', canonical)}`);
    const request = { verb, host: 'h', path: '/', params, headers: { A: ' b ' }, body_hash, signature };
    t.true(verifyEc2('s', request));
    for (const name of ['Credential', 'Date', 'SignedHeaders']) {
      const { [`X-Amz-${name}`]: _, ...rest } = params;
      t.false(verifyEc2('s', { ...request, params: rest }));
    }
  }
  for (const request of [{ params }, { headers: { 'x-amz-date': date } }])
    t.is(signedAtMs(request), Date.UTC(2030, 0, 2, 3, 4, 5));
});

test('a rightly signed text counts for S3 only in the form and for the services of S3', (t) => {
  const counts = (scope, first = algorithm, last = 'digest') => {
    const text = [first, date, scope, last].join('\n');
    return verifyS3('s', { token: btoa(text), signature: signV4(scope, text) });
  };
  for (const service of ['s3', 'iam', 'sts', 'ec2'])
    t.is(counts(`d/r/${service}/aws4_request`), service !== 'ec2');
  const scope = 'd/r/s3/aws4_request';
  for (const flawed of [[`${scope}/x`], ['d/r/s3/x'], [scope, 'AWS4-X'], [scope, algorithm, 'a\nb']])
    t.false(counts(...flawed));
  t.false(verifyS3('s', { signature: mac('s', '', 'sha1').toString('base64') }));
});

test('OAuth takes SHA-256, sorts equal names by value, and bounds its header', (t) => {
  const text = 'POST&http%3A%2F%2Fh%2F&a%3D1%26a%3D2%26a%3D3%26oauth_signature_method%3DHMAC-SHA256';
  const signature = mac('c&', text).toString('base64');
  const verifies = (method, given) => {
    const authorization = `OAuth oauth_signature_method="${method}", oauth_signature="${given}"`;
    return verifyOauth(
      { method: 'post', url: 'http://H:80', query: new URLSearchParams('a=2&a=3&a=1'), authorization },
      'c',
      '',
    );
  };
  t.true(verifies('HMAC-SHA256', signature));
  t.false(verifies('HMAC-SHA256', signature.slice(4)) || verifies('PLAINTEXT', 'c&'));
  t.deepEqual(parseOauth('OAuth a="b"'.padEnd(4096)), { a: 'b' });
  for (const header of ['OAuth a="b"'.padEnd(4097), 'x OAuth a="b"']) t.is(parseOauth(header), undefined);
});

test('a one-time code has six digits, and holds for one step before and after its own', (t) => {
  const seed = new Uint8Array(20);
  const code = totpCode(seed, 300_000);
  for (const step of [-2, -1, 0, 1, 2])
    t.is(verifyTotp(seed, code, 300_000 + step * 30_000), Math.abs(step) < 2);
  t.false(verifyTotp(seed, `${code}0`, 300_000));
});

test('a token keeps its methods and bounds, and lasts while the secret of its time is accepted', async (t) => {
  const host = fakeRoster().signer();
  const secrets = [0, 1, 2].map((generation) => ({ generation, secret: `secret ${generation}` }));
  const signerOf = (accepted) =>
    rotatingSigner(
      host,
      { held: () => ({ current: accepted.at(-1) }), accepted: () => accepted },
      async () => {},
    );
  const payload = {
    userId: 'a'.repeat(33),
    generation: 1,
    scope: { kind: 'system' },
    methods: ['application_credential', 'totp', 'ec2credential', 'oauth1', 'openid'],
    auditId: 'A'.repeat(22),
    applicationId: 'app',
    trust: { id: 'trust', trustorGeneration: 2 },
    issuedAtMs: 1,
    expiresAtMs: 1000,
  };
  for (const [at, signer] of [host, signerOf(secrets.slice(0, 2))].entries()) {
    const [token, later] = [await issueToken(signer, payload), signerOf(secrets.slice(at + 1))];
    t.deepEqual((await readToken(signerOf(secrets), token)).payload, payload);
    await t.throwsAsync(readToken(later, token), { code: 'NOT_AUTHENTICATED' });
    t.is(later.oldestKey(), at + 1);
  }
});
