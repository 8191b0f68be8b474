/**
 * Whether a policy is public, as Amazon defines it: it is, unless each statement that allows is held to fixed callers.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html
 */
import { isIP } from 'node:net';
import type { Condition } from './condition.ts';
import type { Statement } from './document.ts';

/** No wildcard and no variable. `anonymous` is Amazon's id of every caller without a key. */
const isFixed = (text: string): boolean => !/[*?]|\$\{|^anonymous$/i.test(text);

/** By IP version. A shorter prefix is public. */
const prefixBitsMin: Readonly<Record<number, number>> = { 4: 8, 6: 32 };

const isNarrowRange = (range: string): boolean => {
  const [network = '', bits] = range.split('/');
  const least = prefixBitsMin[isIP(network)];
  return least !== undefined && (bits === undefined || Number(bits) >= least);
};

/** Keys whose values a stranger cannot choose. A user's name is none: every domain may have a user of that name. */
const narrowingKeys: ReadonlyMap<string, (value: string) => boolean> = new Map([
  ['aws:sourceip', isNarrowRange],
  ['aws:sourcearn', isFixed],
  ['aws:sourceaccount', isFixed],
  ['aws:principalaccount', isFixed],
  ['aws:principalarn', isFixed],
  ['aws:userid', isFixed],
]);

/** Operators that hold for the values that they name, and for no others. */
const namingOperators: readonly string[] = [
  'stringequals',
  'stringequalsignorecase',
  'stringlike',
  'arnequals',
  'arnlike',
  'ipaddress',
];

/** `IfExists` and `ForAllValues` also hold for a caller who lacks the key. */
const narrows = ({ key, operator, wanted, ifExists, quantity }: Condition): boolean => {
  const isNarrow = narrowingKeys.get(key);
  if (!isNarrow || ifExists || quantity === 'all') return false;
  return namingOperators.includes(operator) && wanted.every(isNarrow);
};

export const isPublic = (statements: readonly Statement[]): boolean =>
  statements.some(
    ({ effect, principals, isNotPrincipal, conditions }) =>
      effect === 'Allow' && (isNotPrincipal || !principals.every(isFixed)) && !conditions.some(narrows),
  );
