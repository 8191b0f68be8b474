/** What is signed in a request or a form, and what a client is told when its signature does not hold. */
import test from 'ava';
import { checkFormPolicy } from '../../../agent/object/s3/form-policy.ts';
import { accessOfForm, openSignForm } from '../../../agent/object/s3/form-sign-in.ts';
import { operations } from '../../../agent/object/s3/operations.ts';
import { accessOf, parseClaim } from '../../../agent/object/s3/sign/claim.ts';
import { joinedHeaders } from '../../../agent/object/s3/sign/headers.ts';
import { rawAsk } from '../../../agent/object/s3/sign/raw-ask.ts';
import { signV2, stringsToSignV2 } from '../../../agent/object/s3/sign/signature-v2.ts';
import { canonicalRequests } from '../../../agent/object/s3/sign/signature-v4.ts';
import { parseSignedTime } from '../../../agent/object/s3/sign/signed-time.ts';
import { checkRules } from '../../../agent/object/s3/sign/verify.ts';
import { noon, noonDate, noonMs, thrownText } from '../outline.ts';
import { access, incoming, principal, secret, signInAt } from './sign.ts';

const credential = `${access}/20261125/r/s3/aws4_request`;
const zeros = '0'.repeat(64);
const presigned = `/b?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${credential}&X-Amz-Date=20261125T120000Z&X-Amz-Expires=604800&X-Amz-SignedHeaders=host&X-Amz-Signature=${zeros}`;
const outcome = (work) => Promise.try(work).then(() => 'accepted', thrownText);
const signIn = (url: string, headers = {}) =>
  outcome(() => signInAt(noon)(incoming({ method: 'GET', url, headers })));

test('a presigned URL is refused with the reason', async (t) => {
  for (const [from, to, reason] of [
    ['SHA256', 'SHA1', /^AuthorizationQueryParametersError: X-Amz-Algorithm only/],
    ['X-Amz-Algorithm', 'x', /version 4 requires/],
    ['X-Amz-Signature', 'x', /version 4 requires/],
    ['604800', '604801', /less than a week/],
    ['604800', '1.5', /should be a number/],
    ['604800', '0', /^AccessDenied: Request has expired Expires=2026-11-25T12.* ServerTime=2026/],
    [`${access}/`, '', /Credential is mal-formed/],
    [access, 'a/b', /^InvalidAccessKeyId: .* AWSAccessKeyId=a\/b$/],
    ['/s3/', '/sts/', /incorrect service "sts"/],
    ['/20261125', '/20261124', /invalid credential date/],
    ['T120000Z', '', /^AccessDenied: .* valid Date/],
    ['T120000Z', 'T121501Z', /^AccessDenied: Request is not valid yet/],
    ['T120000Z', 'T121500Z', /^SignatureDoesNotMatch: .* CanonicalRequestBytes=47 45 54 0a .*44$/s],
    [zeros, `${zeros}0`, /64 lower-case hex digits/],
    ['=host', '=date', /must have "host"/],
    ['?', '?Signature=s&', /^InvalidArgument: Only one auth mechanism/],
  ])
    t.regex(await signIn(presigned.replace(from, to)), reason);
  for (const query of ['AWSAccessKeyId=k&Expires=1', 'Signature=s&Expires=1', 'AWSAccessKeyId=k&Signature=s'])
    t.regex(await signIn(`/?${query}`), /^AccessDenied: Query-string authentication requires/);
  t.regex(await signIn('/?AWSAccessKeyId=k&Signature=s&Expires=1.5'), /^AccessDenied: Invalid date/);
  t.regex(await signIn(`/?AWSAccessKeyId=k&Signature=s&Expires=${noonMs / 1000}`), /has expired/);
});

test('an Authorization header is refused with the reason', async (t) => {
  const v4 = `AWS4-HMAC-SHA256 Credential=${credential} , SignedHeaders=host, Signature=${zeros}`;
  const hashed = (hash: string) => ({ 'x-amz-content-sha256': hash });
  for (const [authorization, more, reason] of [
    ['AWS :s', {}, /^InvalidArgument: .* Expected AwsAccessKeyId:signature/],
    ['AWS k:', {}, /^InvalidArgument: .* Expected/],
    ['Basic k:s', {}, /^InvalidArgument: Unsupported/],
    ['AWS k:s', { Authorization: 'AWS k:s' }, /Only one auth mechanism/],
    ['AWS k:s', { date: 'today' }, /^AccessDenied: .* valid Date/],
    ['AWS k:s', { 'x-amz-date': '20200101T000000Z' }, /RequestTime=2020.* MaxAllowedSkewMilliseconds=900000/],
    [` AWS ${access} : s`, {}, /StringToSign=GET\n.* SignatureProvided=s .* AWSAccessKeyId=\w+$/s],
    [v4.replace('Signature', 'S'), {}, /header is malformed; it has no Signature/],
    [v4, {}, /^InvalidRequest: Missing .* x-amz-content-sha256/],
    [
      v4,
      hashed(`${zeros}0`),
      /^InvalidArgument: .* UNSIGNED-PAYLOAD, .*=x-amz-content-sha256 ArgumentValue=0/,
    ],
    [v4, hashed('STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD'), /^NotImplemented/],
    [v4, hashed(zeros), /^SignatureDoesNotMatch/],
    ['', { 'content-length': '1.5' }, /^InvalidArgument: Cannot read Content-Length/],
  ])
    t.regex(await signIn('/', { authorization, date: noonDate, ...more }), reason);
  t.deepEqual(
    ['/', presigned, '/?Signature'].map((url) => accessOf(rawAsk('GET', url, []))),
    [undefined, access, ''],
  );
});

test('a signed time is ISO 8601 or a date of HTTP, with its zone and nothing around it', (t) => {
  for (const time of ['20261125T120000Z', noon, noonDate, '25-Nov-2026 13:00:00 +0100']) {
    t.is(parseSignedTime(time), noonMs);
    for (const wrong of [` ${time}`, `${time} `]) t.is(parseSignedTime(wrong), undefined, wrong);
  }
  for (const wrong of ['2026-11-25T12:00:00', '20261325T120000Z', '19691231T235959Z'])
    t.is(parseSignedTime(wrong), undefined);
});

test('version 4 signs the query sorted and encoded once, and repeated headers joined', (t) => {
  const ask = rawAsk('GET', '/a(%0a?b=2&&b=1&a+a=%7e+/&c&b=3', ['X-A', ' 1   2 ', 'x-a', '3']);
  const rest = 'a%20a=~%20%2F&b=1&b=2&b=3&c=\nx-a:1 2,3\nx-b:\n\nx-a;x-b\nhash';
  t.deepEqual(canonicalRequests(ask, { signedHeaders: ['x-a', 'x-b'] }, 'hash'), [
    `GET\n/a%28%0A\n${rest}`,
    `GET\n/a(%0a\n${rest}`,
  ]);
});

test('version 2 signs every subresource, sorted, and the x-amz headers', (t) => {
  const signed = (url: string, headers = []) =>
    stringsToSignV2(rawAsk('PUT', url, headers), { place: 'header' }, '');
  const names =
    `accelerate acl analytics cors defaultObjectAcl delete inventory lifecycle location logging metrics
    notification object-lock partNumber policy replication requestPayment response-cache-control
    response-content-disposition response-content-encoding response-content-language response-content-type
    response-expires restore select select-type storageClass tagging torrent uploadId uploads versionId versioning
    versions website`.split(/\s+/);
  const head = 'PUT\n\n\n\n';
  t.is(signed(`/b/k?x-amz-a=1&${names.toReversed().join('&')}`)[0], `${head}/b/k?${names.join('&')}`);
  t.is(signed('/b/k?acl=a+%2B&cors=%')[0], `${head}/b/k?acl=a +&cors=%`);
  t.deepEqual(signed('/bb/'), [`${head}/bb/`, `${head}/bb`]);
  t.deepEqual(signed('/bb?acl'), [`${head}/bb?acl`, `${head}/bb/?acl`, `${head}/bb?acl?acl`]);
  const headers = 'x-amz-date,d,Date,e,X-Amz-A, 1,x-amz-a,2,x-amz-z,z,Content-MD5,m'.split(',');
  t.deepEqual(signed('/b/k/', headers), ['PUT\nm\n\n\nx-amz-a:1,2\nx-amz-date:d\nx-amz-z:z\n/b/k/']);
});

test('no parameter that selects an operation or changes its effect can be added under version 2', (t) => {
  const ofListings =
    `list-type prefix delimiter encoding-type marker key-marker version-id-marker upload-id-marker
    part-number-marker start-after continuation-token fetch-owner bucket-region max-keys max-uploads max-parts max-buckets`.split(
      /\s+/,
    );
  const names = Object.values(operations).flatMap(({ subresource, inputs }) => [
    subresource,
    ...[...inputs].filter((input) => /^(\?|x-amz-)/.test(input)).map((input) => input.replace('?', '')),
  ]);
  const signed = (query) =>
    stringsToSignV2(rawAsk('PUT', `/b/k?${query}`, []), { place: 'query', atMs: 0 }, '');
  const [plain] = signed('Expires=0');
  for (const name of new Set(names).difference(new Set(['', ...ofListings])))
    for (const spelled of [name, `${name}=1`, `%${name.charCodeAt(0).toString(16)}${name.slice(1)}`])
      for (const query of [`Expires=0&${spelled}`, `${spelled}&Expires=0`, `?${spelled}&Expires=0`])
        t.false(signed(query).includes(plain), query);
  t.true(
    signed('retention&versionId=v').includes('PUT\n\n\n0\n/b/k?retention?versionId=v'),
    'as botocore signs',
  );
});

test('parameters count as headers only in a presigned URL, and checksums never', (t) => {
  const more =
    'x-amz-acl=a&content-type=t&x-amz-checksum-crc32=c&x-amz-sdk-checksum-algorithm=s&content-types=o';
  const joined = (url: string, headers = []) => {
    const ask = rawAsk('PUT', `${url}&${more}`, headers);
    return joinedHeaders(ask, parseClaim(ask));
  };
  t.deepEqual(joined('/?AWSAccessKeyId=k&Signature=s&Expires=1'), { 'x-amz-acl': 'a', 'content-type': 't' });
  t.like(joined(presigned), { 'x-amz-acl': 'a', 'content-type': undefined });
  t.deepEqual(joined('/?', ['Content-Encoding', 'gzip, AWS-chunked', 'content-encoding', 'br']), {
    'content-encoding': 'gzip, br',
  });
});

test('an access rule must name the service, the method and the path', async (t) => {
  const rule = { service: 's3', method: 'GET', path: '/b/*' };
  const others = [{ service: 'compute' }, { method: 'PUT' }, { path: '/c/*' }].map((one) => ({
    ...rule,
    ...one,
  }));
  const check = (accessRules) => outcome(() => checkRules({ accessRules }, rawAsk('GET', '/b/k', [])));
  t.regex(await check(others), /^AccessDenied: None of the access rules/);
  t.is(await check([...others, rule]), 'accepted');
});

test('a form needs all fields of its signature, and a key without restrictions', async (t) => {
  const v4 = `policy=p&x-amz-algorithm=AWS4-HMAC-SHA256&x-amz-credential=${credential}&x-amz-date=d&x-amz-signature=s`;
  const v2 = { policy: 'p', awsaccesskeyid: access, signature: signV2(secret, 'p') };
  const fields = (form) => new Map(new URLSearchParams(form));
  const check = (form, more = {}) => {
    const holderOf = async (key) => (key === access ? { secret, principal, ...more } : undefined);
    return outcome(() => openSignForm({ holderOf })(fields(form)));
  };
  for (const [form, reason] of [
    ['signature=s', /^InvalidArgument: .* named 'policy'. ArgumentName=policy ArgumentValue=$/],
    ['awsaccesskeyid=k', /named 'policy'/],
    [v4.replace('date=d', 'date='), /named 'x-amz-date'/],
    [v4.replace('SHA256', 'SHA1'), /^InvalidArgument: X-Amz-Algorithm only/],
    ...['s3', '_request', `${access}/`].map((part) => [
      v4.replace(part, ''),
      /^InvalidArgument: .* mal-formed/,
    ]),
    [v4.replace(access, 'a/b'), /^InvalidAccessKeyId: .* AWSAccessKeyId=a\/b$/],
    [v4, /^SignatureDoesNotMatch: .* StringToSign=p SignatureProvided=s$/],
    [v2, /^accepted/],
  ])
    t.regex(await check(form), reason);
  for (const more of [{ limits: [] }, { principal: { accessRules: [] } }])
    t.regex(await check(v2, more), /^AccessDenied: .* cannot sign forms/);
  t.deepEqual(
    [v4, v2, ''].map((form) => accessOfForm(fields(form))),
    [access, access, undefined],
  );
});

test('each condition of a form’s policy must hold, and the narrowest length counts', async (t) => {
  const policy = (conditions: string, expiration = `"${noon}"`) =>
    btoa(`{"expiration":${expiration},"conditions":[${conditions}]}`);
  const check = (text: string, form = '', nowMs = noonMs - 1) =>
    checkFormPolicy(text, new Map(new URLSearchParams(form)), nowMs);
  const image = policy('["Starts-With","$Content-Type","image/"]');
  for (const [text, form, reason] of [
    [image, 'content-type=image/a, image/b&submit=x&file=x', /^accepted/],
    [image, 'content-type=image/a,text/html', /^AccessDenied: .* failed: \["starts-with", "\$content-type"/],
    [policy('["starts-with","$key","a"],["eq","$acl",""]'), 'key=a,b', /^accepted/],
    [policy('["eq","$key","a"]'), 'key=ab', /failed: \["eq", "\$key", "a"\]/],
    [policy('{"key":"a"}'), 'key=ab', /failed: \["eq"/],
    [policy(''), 'acl=x', /Extra input fields: acl/],
    ...['null', '"abc"', '["eq","$a","",""]'].map((one) => [policy(one), '', /a list of three/]),
    ...['["eq",1,""]', '["eq","$a",1]'].map((one) => [policy(one), '', /must name a field/]),
    [policy('["gt","$a",""]'), '', /unknown operation gt/],
    [policy('{"a":1}'), '', /must be strings/],
    [policy('["content-length-range",1.5,2]'), '', /takes two numbers/],
    [policy('', '1'), '', /must have an expiration/],
    [policy('', '"soon"'), '', /not a valid time/],
    [policy('{"a":"\xff"}'), '', /not base64-encoded JSON/],
  ])
    t.regex(await outcome(() => check(text, form)), reason);
  t.regex(await outcome(() => check(policy(''), '', noonMs)), /Policy expired/);
  t.is(check(policy('')), undefined);
  t.deepEqual(check(policy('["content-length-range",1,8],["content-length-range","2",9]')), {
    bytesMin: 2,
    bytesMax: 8,
  });
});

test('a signed header keeps whatever byte its UTF-8 ends in', (t) => {
  for (let code = 0xc0; code <= 0xff; code++) {
    const value = Buffer.from(`a ${String.fromCharCode(code)}`).toString('latin1');
    const ask = rawAsk('PUT', '/b/k', ['x-amz-meta-a', value]);
    const [v4] = canonicalRequests(ask, { signedHeaders: ['x-amz-meta-a'] } as never, '');
    const [v2] = stringsToSignV2(ask, { place: 'header' } as never, '');
    for (const text of [v4, v2]) t.true(text.includes(`x-amz-meta-a:${value}\n`), text);
  }
});
