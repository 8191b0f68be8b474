/** A user's rules about which proofs a login takes, and the check of a one-time code. */
import type { Clock } from '../runtime/ports.ts';
import type { Credentials } from './credentials.ts';
import type { Guess } from './guesses.ts';
import { totpStepsAround } from './limits.ts';
import type { CredentialRow, UserRow } from './records.ts';
import { parseBase32, verifyTotp } from './totp.ts';

/** Does the user ask for more than one proof, and are these enough? As Keystone: one rule must be met as a whole. */
export const meetsOwnRules = ({ options }: UserRow, methods: readonly string[]): boolean => {
  const rules = options?.multi_factor_auth_rules;
  if (options?.multi_factor_auth_enabled !== true || !Array.isArray(rules) || rules.length === 0) return true;
  return (rules as readonly (readonly string[])[]).some((rule) =>
    rule.every((method) => methods.includes(method)),
  );
};

/** Is a one-time code all that these proofs lack? */
export const needsPasscode = (user: UserRow, methods: readonly string[] = ['password']): boolean =>
  !meetsOwnRules(user, methods) && meetsOwnRules(user, [...methods, 'totp']);

export const seedsOf = async (credentials: Credentials, userId: string): Promise<readonly CredentialRow[]> =>
  (await credentials.ofUser(userId)).filter(({ type }) => type === 'totp');

/** Counts a wrong code against the user's guesses. Throws RATE_LIMITED. */
export const isPasscodeRight = async (
  {
    clock,
    credentials,
    guess,
  }: { readonly clock: Clock; readonly credentials: Credentials; readonly guess: Guess },
  {
    userId,
    passcode,
    address,
  }: { readonly userId: string; readonly passcode: string; readonly address: string },
): Promise<boolean> => {
  const seeds = (await seedsOf(credentials, userId)).map(({ blob }) => parseBase32(blob));
  // Each guess is compared with the codes of several time steps.
  const attempt = { address, subject: `code ${userId}`, weight: 2 * totpStepsAround + 1 };
  return guess(attempt, async () => seeds.some((seed) => seed && verifyTotp(seed, passcode, clock.wallMs())));
};
