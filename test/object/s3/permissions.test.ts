/** Withholds each permission in turn, and tries every way to its effect. With the permission each way must work. */
import { hash } from 'node:crypto';
import test from 'ava';
import { operations } from '../../../agent/object/s3/operations.ts';
import { xmlOf } from '../outline.ts';
import { openRig } from './permissions/rig.ts';
import { extras, swiftWays, ways } from './permissions/ways.ts';

const filled = (way, { bucket, version, plainVersion, upload }) => {
  const names = { $B: bucket, $V: version, $P: plainVersion, $U: upload };
  const request = JSON.parse(JSON.stringify(way).replaceAll(/\$[BVPU]/g, (name) => names[name]));
  if (way.operation === 'DeleteObjects')
    request.headers = { ...request.headers, 'content-md5': hash('md5', request.body, 'base64') };
  return request;
};

/** On Amazon's type of resource alone, so that a check on the other one goes unhindered. */
const resourceOf = (action, bucket) =>
  `arn:aws:s3:::${bucket}${/^s3:(\w+?Object(?!Lock)|Bypass|Abort|ListMultipartUploadParts)/.test(action) ? '/*' : ''}`;
const denial = (Action, bucket, more = {}) => ({
  Effect: 'Deny',
  Action,
  Resource: resourceOf(Action, bucket),
  ...more,
});
/** Of a call that shoal does not have. */
const unrelated = 's3:RestoreObject';

/** Each withholds one action and sends the request. */
const channels = {
  async 'the owner under a denial'(rig, action, bucket, request) {
    await rig.policy(bucket, denial(action, bucket));
    return rig.signed(request);
  },
  async 'a presigned URL'(rig, action, bucket, request) {
    await rig.policy(bucket, denial(action, bucket));
    return rig.signed(request, { isUrl: true });
  },
  async 'an outsider who may do all else'(rig, action, bucket, { method, path, headers, body }) {
    await rig.policy(bucket, { Effect: 'Allow', NotAction: action });
    return rig.call(method, path, { token: 'member:p2', headers, body });
  },
  async 'a temporary key that may do all else'(rig, action, bucket, request) {
    await rig.policy(bucket, { Effect: 'Allow', Action: '*' });
    return rig.signed(request, {
      key: await rig.assume({ Effect: 'Allow', NotAction: action, Resource: '*' }),
    });
  },
};

/** No bucket's policy covers the first two. An owner can always repair a policy, and only an owner sets a log. */
const applies = (channel, { operation }) => {
  if (operation === 'ListBuckets' || operation === 'CreateBucket') return channel.includes('temporary');
  if (operation.endsWith('BucketPolicy')) return channel.includes('all else');
  return !(operation === 'PutBucketLogging' && channel.includes('outsider'));
};

/** Batches report their refusals in the body. 404 is what a caller who may look gets for what is not there. */
const isDone = ({ shows }, { status, headers, text }) =>
  shows
    ? headers.has(shows)
    : (status < 300 || status === 404) && !/AccessDenied|40[13] (Forb|Unauth)/.test(text);

const tryBoth = async (t, rig, way, label, attempt) => {
  const names = await rig.fresh(way);
  const request = filled(way, names);
  if (request.first) await rig.swift(request.first.method, request.first.path, request.first.headers);
  const changes = () =>
    rig.journal.events.filter(({ action }) => !/^(container\.policy|s3\.|sts\.)/.test(action)).length;
  const before = changes();
  const refused = await attempt(way.action, names.bucket, request);
  t.false(isDone(way, refused), `${label} goes through without ${way.action}`);
  t.is(changes(), before, `${label} changes something without ${way.action}`);
  const allowed = await attempt(unrelated, names.bucket, request);
  t.true(isDone(way, allowed), `${label} fails with ${way.action}: ${allowed.status} ${allowed.text}`);
};

const labelOf = ({ method, path, headers = {}, by = '' }) =>
  `${method} ${path} ${Object.keys(headers)} ${by}`;

test('each permission that an operation declares has a way here, and no other has', (t) => {
  const declared = Object.entries(operations).flatMap(([name, { needs }]) =>
    needs.flatMap(({ action, versionAction }) =>
      [action, versionAction ?? action].map((one) => `${name} ${one}`),
    ),
  );
  const tried = [
    ...ways.map(({ operation, action }) => `${operation} ${action}`),
    ...extras.map(({ action }) => `PostObject s3:${action}`),
  ];
  t.deepEqual([...new Set(tried)].sort(), [...new Set(declared)].sort());
});

for (const [channel, send] of Object.entries(channels))
  test(`no way through S3 is open to ${channel}`, async (t) => {
    const rig = await openRig(t);
    for (const way of ways.filter((one) => applies(channel, one)))
      await tryBoth(t, rig, way, labelOf(way), (...asked) => send(rig, ...asked));
  });

test('no form sets what its signer is denied, or what the public is not allowed', async (t) => {
  const rig = await openRig(t);
  for (const { action, headers } of extras) {
    const { 'x-amz-acl': acl, 'x-amz-tagging': tags, ...rest } = headers;
    const tagging = xmlOf('Tagging(TagSet(Tag(Key=k Value=v)))');
    const fields = { key: 'new', ...rest, ...(acl && { acl }), ...(tags && { tagging }) };
    for (const isSigned of [true, false])
      await tryBoth(
        t,
        rig,
        { action: `s3:${action}` },
        `a form with ${Object.keys(fields)}`,
        async (one, bucket) => {
          await rig.policy(bucket, isSigned ? denial(one, bucket) : { Effect: 'Allow', NotAction: one });
          return rig.post(bucket, fields, { isSigned });
        },
      );
  }
});

test('no way through Swift evades a denial, also one with a condition', async (t) => {
  const rig = await openRig(t);
  const senders = {
    token: ({ method, path, headers, body }) => rig.swift(method, path, headers, body),
    tempUrl: ({ method, path }) => rig.tempUrl(method, path),
    prefixUrl: ({ method, path }) => rig.tempUrl(method, path, ''),
    form: ({ path, headers }) => rig.swiftForm(path, headers),
  };
  const Condition = { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } };
  for (const way of swiftWays)
    await tryBoth(t, rig, way, labelOf(way), async (action, bucket, request) => {
      await rig.policy(bucket, denial(action, bucket, { Condition }));
      return senders[way.by ?? 'token'](request);
    });
});
