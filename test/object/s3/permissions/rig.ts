/** A bucket that has one of everything, and each way to send a request to it. */
import { createHmac, hash } from 'node:crypto';
import { hmacSha256Hex } from '../../../../agent/base/hmac.ts';
import { scopeOf, signingKey, stringToSign } from '../../../../agent/base/signing-key.ts';
import { rawAsk } from '../../../../agent/object/s3/sign/raw-ask.ts';
import { canonicalRequests } from '../../../../agent/object/s3/sign/signature-v4.ts';
import { exchange } from '../../../fake/exchange.ts';
import { noonMs } from '../../outline.ts';
import { serveS3, text } from '../serve.ts';
import { access, secret } from '../sign.ts';

const own = { access, secret, token: undefined };
const time = '20261125T120000Z';
const scope = { day: '20261125', region: 'us-east-1', service: 's3', time };
export const retained = {
  'x-amz-object-lock-mode': 'GOVERNANCE',
  'x-amz-object-lock-retain-until-date': '2026-12-05T12:00:00Z',
};

const formOf = (fields, file = 'file') => ({
  headers: { 'content-type': 'multipart/form-data; boundary=reef' },
  body: `${Object.entries(fields)
    .map(([name, value]) => `--reef\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`)
    .join(
      '',
    )}--reef\r\nContent-Disposition: form-data; name="${file}"; filename="a"\r\n\r\nhello\r\n--reef--\r\n`,
});

export const openRig = async (t, parts = {}) => {
  const clock = { nowMs: noonMs };
  const served = await serveS3(t, { wallMs: () => clock.nowMs, ...parts });
  const { call } = served;

  const signed = (
    { method, path, headers: given, body = '' },
    { key = own, isUrl = false, service = 's3' } = {},
  ) => {
    const payload = isUrl ? 'UNSIGNED-PAYLOAD' : hash('sha256', body, 'hex');
    const headers = {
      ...given,
      ...(!isUrl && { 'x-amz-date': time, 'x-amz-content-sha256': payload }),
      ...(key.token && { 'x-amz-security-token': key.token }),
      host: new URL(served.url).host,
    };
    const signedHeaders = Object.keys(headers).sort();
    const claim = { ...scope, service, signedHeaders, place: isUrl ? 'query' : 'header' };
    const credential = `${key.access}/${scopeOf(claim)}`;
    const query = new URLSearchParams({
      'X-Amz-Algorithm': 'AWS4-HMAC-SHA256',
      'X-Amz-Credential': credential,
      'X-Amz-Date': time,
      'X-Amz-Expires': '600',
      'X-Amz-SignedHeaders': signedHeaders.join(';'),
    });
    const url = isUrl ? `${path}${path.includes('?') ? '&' : '?'}${query}` : path;
    const [canonical] = canonicalRequests(
      rawAsk(method, url, Object.entries(headers).flat()),
      claim,
      payload,
    );
    const signature = hmacSha256Hex(signingKey(key.secret, claim), stringToSign(claim, canonical));
    if (isUrl) return call(method, `${url}&X-Amz-Signature=${signature}`, { token: null, headers, body });
    const authorization = `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=${signedHeaders.join(';')}, Signature=${signature}`;
    return call(method, url, { token: null, headers: { ...headers, authorization }, body });
  };

  const assume = async (Statement) => {
    const form = { Version: '2011-06-15', Action: 'AssumeRole', Policy: JSON.stringify({ Statement }) };
    const { xml } = await signed(
      { method: 'POST', path: '/', body: String(new URLSearchParams(form)) },
      { service: 'sts' },
    );
    return {
      access: text(xml, 'AccessKeyId'),
      secret: text(xml, 'SecretAccessKey'),
      token: text(xml, 'SessionToken'),
    };
  };

  /** A browser's upload. Signed by the owner, or by nobody. */
  const post = (bucket, given, { isSigned = true, headers = {} } = {}) => {
    const fields = {
      ...given,
      'x-amz-algorithm': 'AWS4-HMAC-SHA256',
      'x-amz-credential': `${access}/${scopeOf(scope)}`,
      'x-amz-date': time,
    };
    const conditions = [{ bucket }, ...Object.keys(fields).map((name) => ['starts-with', `$${name}`, ''])];
    const policy = btoa(JSON.stringify({ expiration: '2030-01-01T00:00:00Z', conditions }));
    const signature = hmacSha256Hex(signingKey(secret, scope), policy);
    const form = formOf(isSigned ? { ...fields, policy, 'x-amz-signature': signature } : given);
    return call('POST', `/${bucket}`, {
      token: null,
      body: form.body,
      headers: { ...form.headers, ...headers },
    });
  };

  const swift = (method, path, headers = {}, body = '') =>
    exchange(served.swift + path, method, { 'x-auth-token': 'member:p1', ...headers }, body);
  const send = ({ isS3, method, path, headers, body }) =>
    isS3 ? call(method, path, { headers, body }) : swift(method, path, headers, body);
  const expires = noonMs / 1000 + 600;
  const swiftSignature = (...lines) => createHmac('sha256', 'k').update(lines.join('\n')).digest('hex');
  /** With `prefix`, for all names that begin so. */
  const tempUrl = (method, path, prefix = undefined, headers = {}) => {
    const signature = swiftSignature(
      method,
      expires,
      `${prefix === undefined ? '' : 'prefix:'}/v1/AUTH_p1${path}`,
    );
    const more = prefix === undefined ? '' : `&temp_url_prefix=${prefix}`;
    return exchange(
      `${served.swift}${path}?temp_url_sig=${signature}&temp_url_expires=${expires}${more}`,
      method,
      headers,
    );
  };
  const swiftForm = (path, more = {}) => {
    const signature = swiftSignature(`/v1/AUTH_p1${path}`, '', 9, 1, expires);
    const { headers, body } = formOf(
      { max_file_size: 9, max_file_count: 1, expires, signature, ...more },
      'file1',
    );
    return exchange(served.swift + path, 'POST', headers, body);
  };

  await call('PUT', '/open');
  await call('PUT', '/open/plain', { body: 'hello' });
  await swift('POST', '', { 'x-account-meta-temp-url-key': 'k' });
  let count = 0;
  /** `a` has tags, a retention and a hold that is off. `plain` has nothing. `a` has an upload with one part. */
  const fresh = async ({ isEmpty = false } = {}) => {
    const bucket = `b-${++count}`;
    await call('PUT', `/${bucket}`, {
      headers: isEmpty ? {} : { 'x-amz-bucket-object-lock-enabled': 'true' },
    });
    if (isEmpty) return { bucket };
    const put = async (key, headers = {}) =>
      (await call('PUT', `/${bucket}/${key}`, { body: 'hello', headers })).headers.get('x-amz-version-id');
    const version = await put('a', {
      ...retained,
      'x-amz-tagging': 'k=v',
      'x-amz-object-lock-legal-hold': 'OFF',
    });
    const plainVersion = await put('plain');
    const upload = text((await call('POST', `/${bucket}/a?uploads`)).xml, 'UploadId');
    await call('PUT', `/${bucket}/a?uploadId=${upload}&partNumber=1`, { body: 'hello' });
    return { bucket, version, plainVersion, upload };
  };

  /** By default a statement is about everybody, and about the bucket and all in it. */
  const policy = async (bucket, ...statements) => {
    const Resource = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
    const Statement = statements.map((one) => ({ Principal: '*', Resource, ...one }));
    const answer = await call('PUT', `/${bucket}?policy`, { body: JSON.stringify({ Statement }) });
    t.is(answer.status, 204, answer.text);
  };
  return { ...served, clock, signed, assume, post, swift, send, tempUrl, swiftForm, fresh, policy };
};
