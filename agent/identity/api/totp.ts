/** Users turn their own second factor on and off. Keystone leaves that to admins, so these two calls are shoal's. */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import { newHexId } from '../../../proto/ids.ts';
import { passcodeWrong } from '../../../proto/rest/identity/passcode.ts';
import { identityRoutes } from '../../../proto/rest/identity.ts';
import type { Call } from '../../http/frame.ts';
import type { IdentityContext } from '../context.ts';
import { badRequest } from '../error.ts';
import type { Guess } from '../guesses.ts';
import type { CredentialRow, UserRow } from '../records.ts';
import { isPasscodeRight, meetsOwnRules, seedsOf } from '../second-factor.ts';
import { parseBase32, verifyTotp } from '../totp.ts';
import { withOptions } from './extra.ts';

/** RFC 4226 asks for at least 128 bits. */
const seedBytesMin = 16;
/** Programs cannot give a code, so their credentials keep working. */
const rules = [['password', 'totp'], ['application_credential'], ['oauth1']];

const turnedOn = (user: UserRow, seedId: string): UserRow => {
  if (user.options?.multi_factor_auth_enabled === true && !meetsOwnRules(user, []))
    throw new ShoalError('CONFLICT', 'Cannot turn on one-time codes: this user already has login rules.');
  const options = { multi_factor_auth_enabled: true, multi_factor_auth_rules: rules };
  return { ...user, ownSeedId: seedId, options: withOptions(user.options, options) };
};

const turnedOff = ({ ownSeedId, ...user }: UserRow): UserRow => {
  if (user.options?.multi_factor_auth_enabled !== true)
    throw new ShoalError('CONFLICT', 'Cannot turn off one-time codes: they are not on.');
  if (ownSeedId === undefined)
    throw new ShoalError(
      'FORBIDDEN',
      'Cannot turn off one-time codes: an admin requires them for this user.',
    );
  const options = { multi_factor_auth_enabled: null, multi_factor_auth_rules: null };
  return { ...user, options: withOptions(user.options, options) };
};

export const serveTotp = (context: IdentityContext, guess: Guess): void => {
  const { http, directory, passwordCheck, runtime } = context;
  const { credentials, users } = directory;

  /** A stolen token must not be enough. The refusal is 400, because clients take 401 for the end of their token. */
  const checkPassword = ({ params, remoteAddress }: Call, password: string): Promise<UserRow> =>
    passwordCheck.check({ id: params.userId ?? '' }, password, remoteAddress).catch((error: unknown) => {
      throw hasCode(error, 'NOT_AUTHENTICATED')
        ? badRequest('The password is wrong, or the account is locked.')
        : error;
    });
  const change = ({ id, domainId }: UserRow, next: (row: UserRow) => UserRow): Promise<UserRow> =>
    directory.changing('user', id, () => users.change(domainId, id, next));
  const drop = async (seeds: readonly CredentialRow[]): Promise<void> => {
    for (const seed of seeds) await directory.changing('credential', seed.id, () => credentials.delete(seed));
  };

  http.serve(identityRoutes.totp.enable, async (request) => {
    const { password, secret, passcode } = request.body.totp;
    const user = await checkPassword(request, password);
    const bytes = parseBase32(secret);
    if (!bytes || bytes.length < seedBytesMin)
      throw badRequest(`The secret must be at least ${seedBytesMin} bytes in base32.`);
    if (!verifyTotp(bytes, passcode, runtime.clock.wallMs())) throw badRequest(passcodeWrong);
    const seed = { id: newHexId(), type: 'totp', blob: secret, userId: user.id, projectId: null, extra: {} };
    // The seed is stored before it is required, so that no failure in between locks the user out.
    await request.journaled('user.totp_on', user, async () => {
      const older = await seedsOf(credentials, user.id);
      await directory.changing('credential', seed.id, () => credentials.create(seed));
      await change(user, (row) => (row.ownSeedId === seed.id ? row : turnedOn(row, seed.id))).catch(
        async (error: unknown) => {
          if (hasCode(error, 'CONFLICT')) await drop([seed]);
          throw error;
        },
      );
      await drop(older);
    });
    return {};
  });

  http.serve(identityRoutes.totp.disable, async (request) => {
    const { password, passcode } = request.body.totp;
    const user = await checkPassword(request, password);
    const attempt = { userId: user.id, passcode, address: request.remoteAddress };
    if (!(await isPasscodeRight({ clock: runtime.clock, credentials, guess }, attempt)))
      throw badRequest(passcodeWrong);
    await request.journaled('user.totp_off', user, async () => {
      const seeds = await seedsOf(credentials, user.id);
      await change(user, turnedOff);
      await drop(seeds);
    });
    return {};
  });
};
