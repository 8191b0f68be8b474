import test from 'ava';
import type { Subject } from '../../../agent/object/model/lifecycle.ts';
import { refusalOf } from '../../../agent/object/s3/inputs.ts';
import { parseLifecycle } from '../../../agent/object/s3/lifecycle-words.ts';
import { operations } from '../../../agent/object/s3/operations.ts';
import { parseXml } from '../../../agent/object/s3/xml-reader.ts';
import { checkShape } from '../../../agent/object/s3/xml-shapes.ts';
import { xmlOf } from '../outline.ts';
import { leavesOf, model } from './model/schema.ts';
import { serveS3 } from './serve.ts';

const roots: Readonly<Record<string, string>> = {
  DeleteObjects: 'Delete',
  PutBucketCors: 'CORSConfiguration',
  PutBucketEncryption: 'ServerSideEncryptionConfiguration',
  PutBucketLifecycleConfiguration: 'LifecycleConfiguration',
  PutBucketLogging: 'BucketLoggingStatus',
  PutBucketNotificationConfiguration: 'NotificationConfiguration',
  PutBucketOwnershipControls: 'OwnershipControls',
  PutBucketTagging: 'Tagging',
  PutBucketVersioning: 'VersioningConfiguration',
  PutBucketWebsite: 'WebsiteConfiguration',
  PutObjectLegalHold: 'LegalHold',
  PutObjectLockConfiguration: 'ObjectLockConfiguration',
  PutObjectRetention: 'Retention',
  PutObjectTagging: 'Tagging',
  PutPublicAccessBlock: 'PublicAccessBlockConfiguration',
};
/** What these leave out gives nobody access and deletes nothing. */
const lenient = ['CompleteMultipartUpload', 'CreateBucket', 'PutBucketAcl', 'PutObjectAcl'];

const nested = (steps: readonly string[], inner = 'x'): string =>
  steps.reduceRight((text, step) => `<${step}>${text}</${step}>`, inner);

test("each element of Amazon's model is known, and is refused in lower case", (t) => {
  const isRefused = ({ wire }: { wire: string }): boolean => refusalOf(wire) !== undefined;
  for (const [name, { inputs }] of model) {
    if (!(name in operations) || lenient.includes(name)) continue;
    for (const leaf of leavesOf(inputs, isRefused)) {
      if (!leaf.wire?.startsWith('<') || isRefused(leaf) || leaf.wire.includes('/Grantee/')) continue;
      const root = roots[name] ?? name;
      const steps: string[] = leaf.wire.slice(1, -1).split('/');
      t.notThrows(() => checkShape(parseXml(nested([root, ...steps]))), `${name} ${leaf.wire}`);
      for (let at = root === 'NotificationConfiguration' ? 1 : 0; at < steps.length; at++) {
        const text = nested([
          root,
          ...steps.map((step, index) => (index === at ? step.toLowerCase() : step)),
        ]);
        t.throws(() => checkShape(parseXml(text)), { message: /unknown element/ }, text);
      }
    }
  }
});

test('a lifecycle rule that would do more than it says is refused', async (t) => {
  const { call } = await serveS3(t);
  await call('PUT', '/reef');
  const put = (rule: string) =>
    call('PUT', '/reef?lifecycle', {
      body: nested(['LifecycleConfiguration', 'Rule'], `<Status>Enabled</Status>${rule}`),
    });
  const day = nested(['Expiration', 'Days'], '1');
  const both = (filters: string): string => nested(['Filter', 'And'], filters);
  const everyVersion = (value: string): string =>
    `<Filter/><Expiration><Days>1</Days>${nested(['ExpiredObjectAllVersions'], value)}</Expiration>`;
  for (const [rule, code] of [
    [nested(['Filter', 'prefix']) + day, 'MalformedXML'],
    [nested(['Filter']) + day, 'MalformedXML'],
    [both('<Prefix>a</Prefix><Prefix>ab</Prefix>') + day, 'MalformedXML'],
    [everyVersion('true'), 'MalformedXML'],
  ] as const)
    t.is((await put(rule)).code, code, rule);
  t.is((await call('GET', '/reef?lifecycle')).code, 'NoSuchLifecycleConfiguration');
  t.is((await put(everyVersion('false'))).status, 200);
});

test('a lifecycle rule of any filters and action is refused just if it could never act', (t) => {
  const filters: [string, (subject: Subject) => boolean][] = [
    ['Prefix=a', ({ name }) => name === 'a'],
    ['Tag(Key=k Value=1)', ({ tags }) => tags.k === '1'],
    ['Tag(Key=k Value=2)', ({ tags }) => tags.k === '2'],
    ['ObjectSizeGreaterThan=300000', ({ bytes }) => bytes > 300_000],
    ['ObjectSizeLessThan=200000', ({ bytes }) => bytes < 200_000],
  ];
  const objects = ['1', '2'].flatMap((k) =>
    [150_000, 350_000].map((bytes) => ({ name: 'a', bytes, tags: { k } })),
  );
  const actions: Record<string, Subject[]> = {
    'Expiration(Days=1)': objects,
    'NoncurrentVersionExpiration(NoncurrentDays=1)': objects,
    'Expiration(ExpiredObjectDeleteMarker=true)': [{ name: 'a', bytes: 0, tags: {} }],
    // An unfinished upload has no size yet.
    'AbortIncompleteMultipartUpload(DaysAfterInitiation=1)': [{ name: 'a', bytes: Number.NaN, tags: {} }],
  };
  for (const [action, subjects] of Object.entries(actions))
    for (let bits = 0; bits < 2 ** filters.length; bits++) {
      const chosen = filters.filter((_, at) => bits & (1 << at));
      const rule = `Rule(Status=Enabled Filter(And(${chosen.map(([words]) => words).join(' ')})) ${action})`;
      const parse = () => parseLifecycle(parseXml(xmlOf(`LifecycleConfiguration(${rule})`)), []);
      if (subjects.some((subject) => chosen.every(([, holds]) => holds(subject)))) t.notThrows(parse, rule);
      else t.throws(parse, { code: 'BAD_REQUEST' }, rule);
    }
});

test('a misspelled version id deletes nothing, and other fields of a listing are accepted', async (t) => {
  const { call } = await serveS3(t);
  await call('PUT', '/reef');
  await call('PUT', '/reef/a', { body: 'hello' });
  const remove = (more: string) =>
    call('POST', '/reef?delete', { body: nested(['Delete', 'Object'], `<Key>a</Key>${nested([more])}`) });
  t.is((await remove('VersionID')).code, 'MalformedXML');
  t.is((await call('GET', '/reef/a')).text, 'hello');
  await remove('StorageClass');
  t.is((await call('GET', '/reef/a')).code, 'NoSuchKey');
});
