/** Passwords: argon2id in the background, a bounded number at once. */
import { hash, type Options, verify } from '@node-rs/argon2';
import { ShoalError } from '../../proto/error.ts';
import { hashesMax, hashQueueMax, passwordCharsMax, passwordCost } from './limits.ts';
import { openTurns } from './turns.ts';

/** `owner` is the project, user or address that asks. Owners take turns at the threads. */
export interface Passwords {
  /** PHC text. Throws FORBIDDEN on a password that is too long, RATE_LIMITED. */
  hash(password: string, owner: string): Promise<string>;
  /** Takes the same time when there is no hash to compare with. Throws RATE_LIMITED. */
  verify(stored: string | null | undefined, password: string, owner: string): Promise<boolean>;
}

export const openPasswords = async (cost: Options = passwordCost): Promise<Passwords> => {
  const run = openTurns({
    runningMax: hashesMax,
    runningPerOwnerMax: hashesMax,
    waitingPerOwnerMax: hashQueueMax,
  });
  const nobody = await hash('nobody has this password', cost);
  return {
    async hash(password, owner) {
      if (password.length > passwordCharsMax)
        throw new ShoalError(
          'FORBIDDEN',
          `The password length must be less than or equal to ${passwordCharsMax}. The server could not comply with the request because the password is invalid.`,
        );
      return run(owner, () => hash(password, cost));
    },
    async verify(stored, password, owner) {
      const matches = await run(owner, () =>
        verify(stored ?? nobody, password.slice(0, passwordCharsMax + 1)),
      );
      return matches && stored != null && password.length <= passwordCharsMax;
    },
  };
};
