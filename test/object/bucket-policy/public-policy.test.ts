import test from 'ava';
import { parseCondition } from '../../../agent/object/bucket-policy/condition.ts';
import { parsePolicy } from '../../../agent/object/bucket-policy/document.ts';
import { isPublic } from '../../../agent/object/bucket-policy/public-policy.ts';
import { serveS3, text } from '../s3/serve.ts';

const reading = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::reef/*' };
const policy = (...statements) =>
  JSON.stringify({ Statement: statements.map((statement) => ({ ...reading, ...statement })) });
const [open] = parsePolicy(policy({}), 'reef');
const isPublicIf = (operator, key, ...values) =>
  isPublic([{ ...open, conditions: [parseCondition(operator, key, values)] }]);

const callerKeys = [
  'aws:userid',
  'aws:PrincipalAccount',
  'aws:PrincipalArn',
  'aws:SourceArn',
  'aws:SourceAccount',
];
const otherKeys = ['aws:username', 'aws:Referer', 'aws:UserAgent', 's3:prefix', 's3:ResourceAccount'];
const naming = ['StringEquals', 'StringEqualsIgnoreCase', 'StringLike', 'ArnEquals', 'ArnLike'];
const others = [
  'StringNotEquals',
  'StringNotLike',
  'ArnNotLike',
  'NumericLessThan',
  'DateGreaterThan',
  'Null',
];

test('only fixed values of a key that names the caller keep a policy from being public', (t) => {
  for (const key of [...callerKeys, ...otherKeys])
    for (const name of [...naming, ...others]) {
      const narrows = callerKeys.includes(key) && naming.includes(name);
      for (const operator of [name, `ForAnyValue:${name}`])
        t.is(isPublicIf(operator, key, 'a', 'b'), !narrows, `${operator} ${key}`);
      for (const operator of [`${name}IfExists`, `ForAllValues:${name}`, `ForAnyValue:${name}IfExists`])
        t.true(isPublicIf(operator, key, 'a'), `${operator} ${key}`);
      for (const value of ['*', 'a*', 'a?', `\${aws:userid}`, 'anonymous'])
        t.true(isPublicIf(name, key, 'a', value), `${name} ${key} ${value}`);
    }
});

test('a source range wider than /8, or /32 of IPv6, is public', (t) => {
  for (const range of ['10.0.0.0/8', '11.0.0.0/8', '192.0.2.1', '2001:db8::/32', '::1'])
    t.false(isPublicIf('IpAddress', 'aws:SourceIp', range), range);
  for (const range of ['0.0.0.0/0', '0.0.0.0/00', '10.0.0.0/7', '::/0', '2001:db8::/31', `\${aws:SourceIp}`])
    t.true(isPublicIf('IpAddress', 'aws:SourceIp', '192.0.2.1', range), range);
  for (const operator of ['NotIpAddress', 'IpAddressIfExists', 'ForAllValues:IpAddress'])
    t.true(isPublicIf(operator, 'aws:SourceIp', '10.0.0.0/8'), operator);
  t.true(isPublicIf('StringLike', 'aws:SourceIp', '1*'));
});

test('one statement that allows to principals that are not fixed makes a policy public', (t) => {
  const judge = (...statements) => isPublic(parsePolicy(policy(...statements), 'reef'));
  const named = { Principal: { AWS: 'p2' } };
  const narrowed = { Condition: { StringEquals: { 'aws:Referer': 'r', 'aws:userid': 'a' } } };
  t.false(judge(named, narrowed, { Effect: 'Deny' }, { Principal: { Service: 'logging.s3.amazonaws.com' } }));
  for (const Principal of ['*', { AWS: ['p2', '*'] }, { CanonicalUser: '*' }, { AWS: 'arn:aws:iam::*:root' }])
    t.true(judge(named, { Principal }), JSON.stringify(Principal));
  t.true(isPublic([{ ...open, principals: ['p2'], isNotPrincipal: true }]));
});

test('a public policy is reported, refused, and once stored lets no stranger in by S3 or Swift', async (t) => {
  const { call, swift } = await serveS3(t);
  await call('PUT', '/reef');
  await call('PUT', '/reef/a');
  const block = (name) =>
    call('PUT', '/reef?publicAccessBlock', {
      body: `<PublicAccessBlockConfiguration><${name}>true</${name}></PublicAccessBlockConfiguration>`,
    });
  const reads = async () => [
    (await call('GET', '/reef/a', { token: null })).status,
    (await call('GET', '/reef/a', { token: 'member:p2' })).status,
    (await fetch(`${swift}/reef/a`)).status,
  ];
  for (const [Condition, isOpen] of [
    [{ IpAddress: { 'aws:SourceIp': ['0.0.0.0/1', '128.0.0.0/1'] } }, true],
    [{ 'ForAllValues:StringNotEquals': { 'aws:userid': 'ann' } }, true],
    [{ IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } }, false],
  ]) {
    const body = policy({ Condition });
    await call('DELETE', '/reef?publicAccessBlock');
    await call('PUT', '/reef?policy', { body });
    t.deepEqual(await reads(), [200, 200, 200]);
    t.is(text((await call('GET', '/reef?policyStatus')).xml, 'IsPublic'), String(isOpen));
    await block('RestrictPublicBuckets');
    t.deepEqual(await reads(), isOpen ? [403, 403, 401] : [200, 200, 200]);
    await block('BlockPublicPolicy');
    t.is((await call('PUT', '/reef?policy', { body })).status, isOpen ? 403 : 204);
  }
});
