import test from 'ava';
import { isObjectAction } from '../../../agent/object/bucket-policy/actions.ts';
import { conditionHolds } from '../../../agent/object/bucket-policy/condition.ts';
import { parsePolicy } from '../../../agent/object/bucket-policy/document.ts';
import { openMistake } from '../../../agent/object/bucket-policy/open-mistakes.ts';
import { operations } from '../../../agent/object/s3/operations.ts';
import { serveS3 } from '../s3/serve.ts';

const gone = 'a'.repeat(32);
const address = (operator: string, value: string) => ({
  Condition: { [operator]: { 'aws:SourceIp': value } },
});
const named = (name: string) => ({ Principal: { AWS: name } });

test('a policy is refused if a mistake leaves open what it means to close', async (t) => {
  const { call } = await serveS3(t, { domainOf: async (id) => (/^p\d$/.test(id) ? 'default' : undefined) });
  await call('PUT', '/reef');
  const base = { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject', Resource: 'arn:aws:s3:::reef/*' };
  const put = (more: object) =>
    call('PUT', '/reef?policy', { body: JSON.stringify({ Statement: { ...base, ...more } }) });
  for (const more of [
    { Resource: 'arn:aws:s3:::reef' },
    { Action: 's3:DeleteBucket*' },
    ...['bob', 'arn:aws:iam::research:root', 'arn:aws:iam::p2:user/*', 'arn:aws:iam:::user/bob'].map(named),
    named('arn:aws:iam::p2:role/x'),
    address('IpAddress', '10.0.0.1/33'),
    { Condition: { Null: { 's3:x-amz-acl': 'yes' } } },
  ])
    t.is((await put(more)).code, 'MalformedPolicy', JSON.stringify(more));
  for (const more of [
    { Resource: 'arn:aws:s3:::reef*' },
    { Action: ['s3:DeleteBucket', 's3:DeleteObject'] },
    ...['p2', 'arn:aws:iam::p2:user/bob', `arn:aws:iam::${gone}:root`, `arn:aws:iam:::user/${gone}`].map(
      named,
    ),
    ...['10.0.0.0/8', 'fd00::/8', '::ffff:10.0.0.1'].map((value) => address('IpAddress', value)),
    { Effect: 'Allow', ...named('bob') },
  ])
    t.is((await put(more)).status, 204, JSON.stringify(more));
});

/** Of IAM's reference. Those of strings, ARNs and binary values compare any text. */
const orders = ['Equals', 'NotEquals', 'LessThan', 'LessThanEquals', 'GreaterThan', 'GreaterThanEquals'];
const typed: [operators: string[], given: string[]][] = [
  [orders.map((order) => `Numeric${order}`), ['-9e99', '5', '9e99']],
  [orders.map((order) => `Date${order}`), ['0', '5', '2030-01-01T00:00:00Z', '9999-01-01T00:00:00Z']],
  [
    ['IpAddress', 'NotIpAddress'],
    ['10.0.0.1', 'fd00::1'],
  ],
  [['Bool'], ['true', 'false']],
];
const values = [
  '',
  ' ',
  'soon',
  'no',
  'v1.3',
  '5',
  'True',
  '2030-01-01T00:00:00Z',
  '2030-13-01',
  '10.0.0/8',
  '10.0.0.300/8',
  '10.0.0.0/8',
  'fd00::/8',
];

test('with any operator, a value that tells no requests apart is refused just if it lets them in', async (t) => {
  for (const [operators, given] of typed)
    for (const operator of operators.flatMap((one) => [one, `${one}IfExists`, `ForAnyValue:${one}`]))
      for (const value of values)
        for (const Effect of ['Allow', 'Deny']) {
          const Condition = { [operator]: { 'aws:Referer': value } };
          const Statement = { Effect, Action: '*', Principal: '*', Resource: 'arn:aws:s3:::reef', Condition };
          const statements = parsePolicy(JSON.stringify({ Statement }), 'reef');
          const admitsAll = given.every(
            (one) =>
              conditionHolds(statements[0].conditions[0], new Map([['aws:referer', [one]]]), String) ===
              (Effect === 'Allow'),
          );
          const mistake = await openMistake(statements, async () => true);
          t.is(mistake !== undefined, admitsAll, JSON.stringify([Effect, operator, value]));
        }
});

test('each action is known to be on what its operations ask it for', (t) => {
  for (const { needs } of Object.values(operations))
    for (const { action, versionAction = action, on } of needs)
      for (const name of [action, versionAction])
        t.is(isObjectAction(name.toLowerCase()), on === 'object' || on === 'source', name);
});
