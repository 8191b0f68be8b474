/** S3 without its owner at hand: presigned URLs, a browser's form, and the sweep of lifecycle rules. */
import { createHmac, hash } from 'node:crypto';
import { secondMs } from '../../../../proto/units.ts';
import { anonymous } from '../areas/logins.ts';
import { formOf } from '../areas/objects.ts';
import { faults } from '../faults.ts';
import { clockOf } from '../routes.ts';
import type { Episode } from './scene.ts';

const hmac = (algorithm: string, key, text: string) => createHmac(algorithm, key).update(text).digest();

export const presigned: Episode = async ({ s3: as, me: { key }, name, turn }) => {
  const [s3, anybody, b, host] = [as(), as(anonymous, { host: 'cloud.test' }), name(), 'cloud.test'];
  await s3.ok(`PUT ${b}`);
  for (const each of ['a', 'b']) await s3.ok(`PUT ${b}/${each}`, each);
  /** For a GET of `a` within a minute of `atMs`, by signature version. */
  const queries = {
    2(atMs: number) {
      const Expires = Math.floor(atMs / secondMs) + 60;
      const Signature = hmac('sha1', key.secret, `GET\n\n\n${Expires}\n/${b}/a`).toString('base64');
      return new URLSearchParams({ AWSAccessKeyId: key.access, Expires, Signature });
    },
    4(atMs: number) {
      const time = new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, '');
      const scope = [time.slice(0, 8), 'us-east-1', 's3', 'aws4_request'];
      const credential = encodeURIComponent([key.access, ...scope].join('/'));
      const query = `X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${credential}&X-Amz-Date=${time}&X-Amz-Expires=60&X-Amz-SignedHeaders=host`;
      const canonical = `GET\n/${b}/a\n${query}\nhost:${host}\n\nhost\nUNSIGNED-PAYLOAD`;
      const text = ['AWS4-HMAC-SHA256', time, scope.join('/'), hash('sha256', canonical)].join('\n');
      const signature = [...scope, text].reduce(
        (last, part) => hmac('sha256', last, part),
        `AWS4${key.secret}`,
      );
      return `${query}&X-Amz-Signature=${signature.toString('hex')}`;
    },
  };
  for (const queryAt of Object.values(queries)) {
    const [good, old] = [30, 90].map((seconds) => queryAt(clockOf(turn.cloud) - seconds * secondMs));
    await anybody.has(`GET ${b}/a?${good}`, 'a');
    for (const line of [`GET ${b}/a?${old}`, `GET ${b}/b?${good}`, `DELETE ${b}/a?${good}`])
      await anybody.no(line);
  }

  const form = ({ expiration = '2100-01-01T00:00:00Z', secret = key.secret, data = 'form', ...more }) => {
    const conditions = [{ bucket: b }, ['starts-with', '$key', 'in/'], ['content-length-range', 2, 4]];
    const policy = btoa(JSON.stringify({ expiration, conditions }));
    const signature = hmac('sha1', secret, policy).toString('base64');
    const { body, headers } = formOf(
      { key: 'in/a', AWSAccessKeyId: key.access, policy, signature, ...more },
      data,
    );
    return [`POST ${b}`, body, headers];
  };
  for (const flaw of [
    { expiration: '2001-01-01T00:00:00Z' },
    { secret: 'x' },
    { data: 'x' },
    { data: 'large' },
    { key: 'out' },
    { acl: 'public-read' },
  ])
    await anybody.no(...form(flaw));
  await anybody.ok(...form({}));
  await s3.has(`GET ${b}/in/a`, 'form');
};

/** A sweep comes every ten minutes, and when the agent starts. With several hosts it is not known whose turn that is. */
export const lifecycleSweep: Episode = async ({ s3: as, swift, name, turn }) => {
  if (turn.cloud.site.boxes.length > 1 || !turn.cloud.world.allows('fault')) return;
  const [s3, plain, versioned, cleared] = [as(), name(), name(), name()];
  const rule = (filter: string, when = '<Date>2001-01-01T00:00:00Z</Date>', status = 'Enabled', more = '') =>
    `<Rule><ID>${name()}</ID><Status>${status}</Status><Filter>${filter}</Filter><Expiration>${when}</Expiration>${more}</Rule>`;
  const later =
    '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration><AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>';
  const rules = [
    rule('<Prefix>old</Prefix>'),
    rule('<And><Prefix>tag</Prefix><Tag><Key>k</Key><Value>tag1</Value></Tag></And>'),
    rule('<Prefix/>', undefined, 'Disabled'),
    rule('<Prefix/>', '<Days>1</Days>', undefined, later),
  ];
  for (const b of [cleared, plain, versioned]) {
    await swift().ok(`PUT ${b}`, undefined, { 'x-versions-enabled': String(b === versioned) });
    for (const key of ['kept', 'old', 'tag1', 'tag2'])
      await s3.ok(`PUT ${b}/${key}`, key, { 'x-amz-tagging': `k=${key}` });
    await s3.ok(`POST ${b}/upload?uploads`);
    await s3.ok(`PUT ${b}?lifecycle`, `<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`);
  }
  await s3.ok(`DELETE ${cleared}?lifecycle`);
  await faults['agent restarted'].inject(turn);
  for (const b of [plain, versioned]) {
    await swift().has(`GET ${b}`, 'kept\ntag2\n');
    await s3.has(`GET ${b}?uploads`, { text: (text) => text.includes('<Key>upload') });
  }
  await swift().has(`GET ${versioned}?versions&format=json&prefix=old`, {
    json: [
      { bytes: 0, is_latest: true },
      { bytes: 3, is_latest: false },
    ],
  });
  await swift().has(`GET ${cleared}/old`, 'old');
};
