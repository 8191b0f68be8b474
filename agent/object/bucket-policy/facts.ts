/**
 * What is known about a request when a policy is asked, under the names that conditions have for it.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/amazon-s3-policy-keys.html
 */
import { dayMs } from '../../../proto/units.ts';
import { isOnlyStaff, type Principal } from '../../http/port.ts';

/** By lower-case key: `aws:sourceip`, `s3:prefix`. */
export type Facts = ReadonlyMap<string, readonly string[]>;

const always = [
  ...['aws:sourceip', 'aws:securetransport', 'aws:referer', 'aws:useragent', 'aws:currenttime'],
  ...['aws:epochtime', 'aws:userid', 'aws:username', 'aws:principalaccount', 's3:resourceaccount'],
  // Of what the cloud does by itself for a bucket of that account.
  ...['aws:sourcearn', 'aws:sourceaccount'],
  ...['s3:prefix', 's3:delimiter', 's3:max-keys', 's3:versionid', 's3:authtype', 's3:signatureversion'],
  's3:x-amz-content-sha256',
];

/** Of `s3:PutObject`: false for the steps of a multipart upload before its completion. */
export const creationFact = 's3:objectcreationoperation';

/** An agent before format level 12 cannot read a policy that names one of these. */
export const laterFacts = [
  'aws:principalarn',
  's3:tlsversion',
  's3:signatureage',
  creationFact,
  's3:object-lock-mode',
  's3:object-lock-retain-until-date',
  's3:object-lock-remaining-retention-days',
  's3:object-lock-legal-hold',
  // No request has these: event holds are refused.
  's3:object-lock-event-hold',
  's3:object-lock-event-hold-duration-days',
];

/** Headers that conditions may ask about, with `s3:` before them. */
const headers = [
  ...['x-amz-acl', 'x-amz-copy-source', 'x-amz-metadata-directive'],
  ...['x-amz-storage-class', 'x-amz-server-side-encryption', 'x-amz-grant-read', 'x-amz-grant-write'],
  ...['x-amz-grant-read-acp', 'x-amz-grant-write-acp', 'x-amz-grant-full-control'],
  ...['x-amz-server-side-encryption-customer-algorithm', 'x-amz-server-side-encryption-aws-kms-key-id'],
  ...['if-match', 'if-none-match'],
];

/** The same, with `s3:` in place of `x-amz-`. */
const lockHeaders = ['mode', 'retain-until-date', 'legal-hold'].map((name) => `x-amz-object-lock-${name}`);

/** The inputs that `factsOf` reads. */
export const factInputs: readonly string[] = [
  ...headers,
  ...lockHeaders,
  'x-amz-tagging',
  '?prefix',
  '?delimiter',
  '?max-keys',
];

/** Before the lower-case name of a tag of the object that is asked for. */
export const tagFactPrefix = 's3:existingobjecttag/';

/** The same of those that a request brings; and all their names. */
const requestTagPrefix = 's3:requestobjecttag/';
const requestTagNames = 's3:requestobjecttagkeys';

/** Keys of conditions know no case, so `A` and `a` are one key with two values. */
const requestTagFacts = (tagging: string): [string, readonly string[]][] => {
  const tags = [...new URLSearchParams(tagging)];
  const byKey = Map.groupBy(tags, ([name]) => requestTagPrefix + name.toLowerCase());
  return [
    ...[...byKey].map(([key, same]): [string, string[]] => [key, same.map(([, value]) => value)]),
    [requestTagNames, tags.map(([name]) => name)],
  ];
};

export const isKnownFact = (key: string): boolean => {
  const lower = key.toLowerCase();
  return (
    lower.startsWith(tagFactPrefix) ||
    lower.startsWith(requestTagPrefix) ||
    lower === requestTagNames ||
    always.includes(lower) ||
    laterFacts.includes(lower) ||
    headers.some((header) => lower === `s3:${header}`)
  );
};

const authTypes = { header: 'REST-HEADER', query: 'REST-QUERY-STRING', form: 'POST' } as const;

/** How the caller proved its right. */
export interface Signature {
  readonly place: keyof typeof authTypes;
  /** Absent: one of Swift's ways. */
  readonly version?: 2 | 4;
  /** Of version 4: when it was made. */
  readonly atMs?: number | undefined;
}

export interface Known {
  readonly principal: Principal | undefined;
  readonly signature?: Signature | undefined;
  readonly project: string;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** The value of one of `factInputs`, if it takes effect: an ignored header must satisfy no condition. */
  input(name: string): string | undefined;
  readonly isPreparation?: boolean | undefined;
  /** Absent for what another service reads on a caller's behalf. */
  readonly remoteAddress?: string;
  readonly isSecure?: boolean;
  readonly tlsVersion?: string | undefined;
  readonly nowMs: number;
}

/** An address that comes through IPv6 is still the one of IPv4. */
const plainAddress = (address: string): string => address.replace(/^::ffff:(?=\d+\.)/, '');

export const factsOf = ({
  principal,
  signature,
  project,
  headers: given,
  input,
  isPreparation,
  remoteAddress,
  isSecure,
  tlsVersion,
  nowMs,
}: Known): Facts => {
  const facts = new Map<string, readonly string[]>();
  const add = (key: string, value: string | readonly string[] | null | undefined): void => {
    if (typeof value === 'string') facts.set(key, [value]);
  };
  add('aws:sourceip', remoteAddress && plainAddress(remoteAddress));
  add('aws:securetransport', isSecure?.toString());
  add('s3:tlsversion', tlsVersion);
  add('aws:referer', given.referer);
  add('aws:useragent', given['user-agent']);
  add('aws:currenttime', new Date(nowMs).toISOString());
  add('aws:epochtime', String(Math.floor(nowMs / 1000)));
  add('aws:userid', principal?.user.id);
  add('aws:username', principal?.user.name);
  if (principal?.scope.kind === 'project' && !isOnlyStaff(principal)) {
    add('aws:principalaccount', principal.scope.id);
    add('aws:principalarn', `arn:aws:iam::${principal.scope.id}:user/${principal.user.name}`);
  }
  add('s3:resourceaccount', project);
  for (const name of ['prefix', 'delimiter', 'max-keys']) add(`s3:${name}`, input(`?${name}`));
  if (signature) add('s3:authtype', authTypes[signature.place]);
  if (signature?.version) add('s3:signatureversion', signature.version === 4 ? 'AWS4-HMAC-SHA256' : 'AWS');
  if (signature?.version === 4 && signature.place !== 'header' && signature.atMs !== undefined)
    add('s3:signatureage', String(Math.max(0, nowMs - signature.atMs)));
  if (signature?.version) add('s3:x-amz-content-sha256', given['x-amz-content-sha256'] ?? 'UNSIGNED-PAYLOAD');
  if (isPreparation) add(creationFact, 'false');
  for (const header of headers) add(`s3:${header}`, input(header));
  // Amazon takes only `*`, so policies rely on the key to prevent overwrites, which an ETag does not.
  if (input('if-none-match') !== '*') facts.delete('s3:if-none-match');
  for (const header of lockHeaders) add(header.replace('x-amz-', 's3:'), input(header));
  const untilMs = Date.parse(input('x-amz-object-lock-retain-until-date') ?? '');
  if (!Number.isNaN(untilMs))
    add('s3:object-lock-remaining-retention-days', String(Math.ceil((untilMs - nowMs) / dayMs)));
  const tagging = input('x-amz-tagging');
  if (tagging !== undefined) for (const [key, values] of requestTagFacts(tagging)) facts.set(key, values);
  return facts;
};
