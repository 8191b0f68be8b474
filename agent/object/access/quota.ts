/**
 * Quotas, as Swift has them: `X-Container-Meta-Quota-Bytes` and `-Count` by the owner, and by a reseller admin
 * `X-Account-Quota-Bytes` and `-Count`, of the whole account or, with `-Policy-<name>` behind, of what is kept under one policy.
 * `X-Account-Meta-Quota-Bytes` is the older name of the first. `use-case/room.ts` holds writes to them.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { ShoalError } from '../../../proto/error.ts';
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

export const overQuota = (): ShoalError => new ShoalError('TOO_LARGE', 'Upload exceeds quota.');

export const hasQuota = (metadata: Metadata): boolean =>
  metadata['quota-bytes'] !== undefined || metadata['quota-count'] !== undefined;

/** What may still be added: negative over a quota, and infinite without one. `suffix` is that of the quotas' names. */
export const leftUnder = (quotas: Metadata, used: Tally, suffix = ''): Amounts => ({
  count: (numberOf(quotas[`quota-count${suffix}`]) ?? Infinity) - used.rows,
  bytes: (numberOf(quotas[`quota-bytes${suffix}`]) ?? Infinity) - used.weight,
});

export const fits = (added: Amounts, left: Amounts): boolean =>
  added.count <= left.count && added.bytes <= left.bytes;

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

/** What may still be added to the account under that policy. */
export const leftInAccount = (quotas: Metadata, sums: AccountSums, policy: string): Amounts => {
  const of = sums.byPolicy.get(policy) ?? { objects: 0, bytes: 0 };
  const whole = leftUnder(quotas, { rows: sums.objects, weight: sums.bytes });
  const own = leftUnder(quotas, { rows: of.objects, weight: of.bytes }, `-policy-${policy}`);
  return { count: Math.min(whole.count, own.count), bytes: Math.min(whole.bytes, own.bytes) };
};
