/** What each way of granting access to a bucket lets others do, and nothing more. */
import { isOk } from '../../whole/site.ts';
import { anonymous } from '../areas/logins.ts';
import { differs } from '../compare.ts';
import type { Episode } from './scene.ts';

const all = 'get list put delete';
const attempts = { get: 'GET @/a', list: 'GET @', put: 'PUT @/new', delete: 'DELETE @/b' };
const ownersOnly = {
  s3: ['GET @?policy', 'DELETE @?policy', 'PUT @?acl', 'PUT @/a?acl'],
  swift: ['POST @', 'DELETE @'],
};

/** A row has the owner's requests, what another project may then do, and what an anonymous caller may. `@` is the bucket. */
const judging =
  (door: 's3' | 'swift', rowsFor): Episode =>
  async (scene) => {
    const { turn, stranger } = scene;
    const owner = { s3: scene.s3(), swift: scene.swift() };
    for (const [requests, ...wanted] of rowsFor(scene.strangerId, stranger.id)) {
      const bucket = scene.name();
      const named = (text) => text?.replaceAll('@', bucket);
      await owner.s3.ok(`PUT ${bucket}`);
      for (const key of ['a', 'b']) await owner.s3.ok(`PUT ${bucket}/${key}`, key);
      for (const [through, line, body, headers] of requests)
        await owner[through].ok(named(line), named(body), headers);
      for (const [at, caller] of [stranger, anonymous].entries()) {
        const [client, done] = [scene[door](caller), []];
        const headers = { referer: 'http://www.site.test/' };
        for (const [what, line] of Object.entries(attempts))
          if (isOk(await client.call(named(line), what === 'put' ? 'x' : undefined, headers)))
            done.push(what);
        const what = `what ${['a stranger', 'anybody'][at]} may do after ${JSON.stringify(requests)}`;
        turn.judge(differs(what, wanted[at] ?? '', done.join(' ')));
        await client.no(named(turn.random.pick(ownersOnly[door])), undefined, { 'x-amz-acl': 'private' });
        if (done.includes('delete')) await owner.s3.ok(`PUT ${bucket}/b`, 'b');
      }
    }
  };

const acl = (value: string, path = '@') => ['s3', `PUT ${path}?acl`, undefined, { 'x-amz-acl': value }];
const grant = (right: string, id: string, path = '@') => [
  's3',
  `PUT ${path}?acl`,
  undefined,
  { [`x-amz-grant-${right}`]: `id="${id}"` },
];
export const blocking = (flag: string): string =>
  `<PublicAccessBlockConfiguration><${flag}>true</${flag}></PublicAccessBlockConfiguration>`;
const block = (flag: string) => ['s3', 'PUT @?publicAccessBlock', blocking(flag)];
const enforced = [
  's3',
  'PUT @?ownershipControls',
  '<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>',
];
export const policyOf = (...statements: object[]): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: statements.map((each) => ({
      Effect: 'Allow',
      Principal: '*',
      Action: ['s3:GetObject', 's3:PutObject', 's3:DeleteObject', 's3:ListBucket'],
      Resource: ['arn:aws:s3:::@', 'arn:aws:s3:::@/*'],
      ...each,
    })),
  });
const policy = (...statements: object[]) => ['s3', 'PUT @?policy', policyOf(...statements)];
const when = (operator: string, key: string, value: string) =>
  policy({ Condition: { [operator]: { [key]: value } } });

export const s3Grants = judging('s3', (project) => [
  [[acl('public-read')], 'list', 'list'],
  [[acl('public-read-write')], 'list put delete', 'list put delete'],
  [[acl('authenticated-read'), acl('authenticated-read', '@/a')], 'get list'],
  [[acl('public-read', '@/a'), ['s3', 'PUT @/a', 'new']]],
  [[['s3', 'PUT @/a', 'new', { 'x-amz-acl': 'public-read' }]], 'get', 'get'],
  [[grant('read', project), grant('read-acp', project, '@/a')], 'list'],
  [[grant('write', project), grant('read', project, '@/a')], 'get put delete'],
  [[acl('public-read'), grant('read', project, '@/a'), block('IgnorePublicAcls')], 'get'],
  [[acl('public-read', '@/a'), block('RestrictPublicBuckets')], 'get', 'get'],
  [[acl('public-read', '@/a'), enforced]],
  [[acl('public-read-write'), ['swift', 'POST @', undefined, { 'x-container-write': '' }]], 'list', 'list'],
]);

export const s3Policies = judging('s3', (project, user) => [
  [[policy({}), block('IgnorePublicAcls')], all, all],
  [[policy({}), block('RestrictPublicBuckets')]],
  [[policy({ Principal: { AWS: project } }), block('RestrictPublicBuckets')], all],
  [
    [policy({ Principal: { AWS: `arn:aws:iam::${project}:user/${user}` }, Action: 's3:*Object' })],
    'get put delete',
  ],
  [[policy({ Principal: { AWS: `arn:aws:iam::${project}:user/other` } })]],
  [[policy({ Resource: 'arn:aws:s3:::@/n?w' })], 'put', 'put'],
  [
    [policy({}, { Effect: 'Deny', Principal: { AWS: project }, Resource: 'arn:aws:s3:::@/a' })],
    'list put delete',
    all,
  ],
  [[acl('public-read'), policy({ Effect: 'Deny', Action: 's3:ListBucket' })]],
  [[policy({ Resource: undefined, NotResource: 'arn:aws:s3:::@/a' })], 'list put delete', 'list put delete'],
  [[when('IpAddress', 'aws:SourceIp', '192.0.2.0/24')], all, all],
  [[when('IpAddress', 'aws:SourceIp', '192.0.3.0/24')]],
  [[when('StringNotLike', 'aws:Referer', '*.site.test/*')]],
  [[when('StringEquals', 's3:prefix', 'a')]],
  [[when('StringEqualsIfExists', 's3:prefix', 'a')], all, all],
  [[when('DateLessThan', 'aws:CurrentTime', '2001-01-01T00:00:00Z')]],
]);

const list = (name: string, value: string) => [
  'swift',
  'POST @',
  undefined,
  { [`x-container-${name}`]: value },
];
const level = (levels: object) => [
  'swift',
  'POST',
  undefined,
  { 'x-account-access-control': JSON.stringify(levels) },
];

export const swiftLists = judging('swift', (project, user) => [
  [[list('read', '.r:*')], 'get', 'get'],
  [[list('read', '.r:*,.rlistings'), list('meta-red', 'x')], 'get list', 'get list'],
  [[list('read', '.r:.site.test')], 'get', 'get'],
  [[list('read', '.r:other.test,.rlistings')]],
  [[list('read', '.r:*,.r:-www.site.test')]],
  [[list('read', `${project}:${user}`)], 'get list'],
  [[list('read', `${project}:other,other:${user},member`)]],
  [[list('write', `*:${user}`), list('meta-red', 'x')], 'put delete'],
  [[list('write', 'ant:ant'), list('read', '*:*')], all],
  [[list('read', '*:*'), ['swift', 'POST @', undefined, { 'x-remove-container-read': 'x' }]]],
  [[list('read', '.r:*'), list('write', '*:*'), acl('private')]],
  [[list('read', '.r:*'), block('IgnorePublicAcls')]],
  [[list('read', `${project}:*`), policy({ Effect: 'Deny', Action: 's3:GetObject' })], 'list'],
  [
    [level({ 'read-only': [`${project}:*`] }), ['swift', 'POST', undefined, { 'x-account-meta-red': 'x' }]],
    'get list',
  ],
  [[level({})]],
]);
