/**
 * Quotas, as Swift has them: `X-Container-Meta-Quota-Bytes` and `-Count` by the owner, and by a reseller admin
 * `X-Account-Quota-Bytes` and `-Count`, of the whole account or, with `-Policy-<name>` behind, of what is kept under one policy.
 * `X-Account-Meta-Quota-Bytes` is the older name of the first. `use-case/room.ts` holds writes to them.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { ShoalError } from '../../../proto/error.ts';
import { bytes as sizeText } from '../../../proto/size-text.ts';
import type { Amounts } from '../../flow/reservations.ts';
import type { Tally } from '../../table/port.ts';
import type { AccountSums } from '../container/account-sums.ts';
import type { Metadata } from '../metadata.ts';
import type { AccountRow } from '../records.ts';

const numberOf = (text: string | undefined): number | undefined =>
  text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined;

/** Throws BAD_REQUEST on a quota that is no number. */
export const checkQuotaValues = (metadata: Metadata): void => {
  for (const name of ['quota-bytes', 'quota-count'] as const)
    if (metadata[name] !== undefined && numberOf(metadata[name]) === undefined)
      throw new ShoalError('BAD_REQUEST', `Invalid ${name === 'quota-bytes' ? 'bytes' : 'count'} quota.`);
};

export const hasQuota = (metadata: Metadata): boolean =>
  metadata['quota-bytes'] !== undefined || metadata['quota-count'] !== undefined;

/** One quota that is set, and how much of it is taken. */
export interface Limit {
  /** For the refusal. */
  readonly owner: string;
  readonly unit: keyof Amounts;
  readonly most: number;
  readonly used: number;
}

/** `suffix` is that of the quotas' names. */
export const limitsOf = (owner: string, quotas: Metadata, used: Tally, suffix = ''): Limit[] =>
  (['bytes', 'count'] as const).flatMap((unit) => {
    const most = numberOf(quotas[`quota-${unit}${suffix}`]);
    return most === undefined ? [] : { owner, unit, most, used: unit === 'bytes' ? used.weight : used.rows };
  });

/** Undefined if it fits. The first sentence is Swift's. It does not give the usage, which a writer may not be allowed to read. */
export const quotaRefusal = (limits: readonly Limit[], added: Amounts): ShoalError | undefined => {
  const passed = limits.find(({ unit, most, used }) => used + added[unit] > most);
  if (!passed) return undefined;
  const { owner, unit, most } = passed;
  const amount = unit === 'bytes' ? sizeText(most) : `${most} object${most === 1 ? '' : 's'}`;
  return new ShoalError('TOO_LARGE', `Upload exceeds quota. The ${owner} may hold ${amount}.`);
};

/** Throws TOO_LARGE. */
export const requireFit = (limits: readonly Limit[], added: Amounts): void => {
  const refusal = quotaRefusal(limits, added);
  if (refusal) throw refusal;
};

const quotaHeader = /^x-(remove-)?account-(meta-)?(quota-(?:bytes|count)(?:-policy-.+)?)$/;
const legacyName = 'quota-bytes';

/** What a request wants of an account's quotas: by name, '' where one is to go. Throws BAD_REQUEST on one for an unknown policy. */
export const quotasAsked = (headers: IncomingHttpHeaders, policies: readonly string[]): Metadata => {
  const asked: Record<string, string> = {};
  for (const header of Object.keys(headers)) {
    // Metadata takes `_` for `-`, and the byte quota is stored as metadata.
    const spelled = header.replaceAll('_', '-');
    const [, remove, meta, name = ''] = quotaHeader.exec(spelled) ?? [];
    const policy = /-policy-(.+)$/.exec(name)?.[1];
    if (name === '' || (meta && name !== legacyName)) continue;
    if (policy !== undefined && !remove && headers[header] && !policies.includes(policy))
      throw new ShoalError(
        'BAD_REQUEST',
        `Cannot set ${header}: expected a policy of ${policies.join(', ')}`,
      );
    if (remove || asked[name] === undefined) asked[name] = remove ? '' : String(headers[header]);
  }
  return asked;
};

/** Throws BAD_REQUEST on a quota that is no number. */
export const changeQuotas = (
  { metadata, quotas = {} }: Pick<AccountRow, 'metadata' | 'quotas'>,
  asked: Metadata,
): Pick<AccountRow, 'metadata' | 'quotas'> => {
  for (const [name, value] of Object.entries(asked))
    if (value !== '' && numberOf(value) === undefined)
      throw new ShoalError('BAD_REQUEST', `Invalid ${name} ${JSON.stringify(value)}: expected a number`);
  const all = Object.entries({ ...quotas, [legacyName]: metadata[legacyName] ?? '', ...asked });
  const kept = all.filter(([name, value]) => name !== legacyName && value !== '');
  const { [legacyName]: _old, ...others } = metadata;
  const bytes = all.find(([name]) => name === legacyName)?.[1] ?? '';
  return {
    metadata: bytes === '' ? others : { ...others, [legacyName]: bytes },
    quotas: kept.length === 0 ? undefined : Object.fromEntries(kept),
  };
};

/** All that an account is bounded by, each by its name. */
export const quotasOf = ({ metadata, quotas = {} }: Pick<AccountRow, 'metadata' | 'quotas'>): Metadata => {
  const bytes = metadata[legacyName];
  return { ...quotas, ...(bytes === undefined ? {} : { [legacyName]: bytes }) };
};

/** Those that bound a write to the account under that policy. */
export const accountLimits = (quotas: Metadata, sums: AccountSums, policy: string): Limit[] => {
  const of = sums.byPolicy.get(policy) ?? { objects: 0, bytes: 0 };
  const owner = `project's containers of the policy ${policy}`;
  return [
    ...limitsOf('project', quotas, { rows: sums.objects, weight: sums.bytes }),
    ...limitsOf(owner, quotas, { rows: of.objects, weight: of.bytes }, `-policy-${policy}`),
  ];
};
