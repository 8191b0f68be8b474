/** One login that all calls to a host share, and that is renewed when the host has forgotten it. */

import { readFile } from 'node:fs/promises';
import { ShoalError } from '../../../proto/error.ts';
import { decodePassword } from '../../../proto/text-file.ts';
import { deadline } from '../../base/deadline.ts';
import { orAbort } from '../../base/or-abort.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { logoutTimeoutMs, refusedLoginWaitMs } from './limits.ts';
import type { HttpsSettings } from './settings.ts';

export interface LoginProtocol<Session> {
  /** Undefined if the host refuses the name or the password. */
  logIn(password: string, signal: AbortSignal): Promise<Session | undefined>;
  logOut(session: Session, signal: AbortSignal): Promise<unknown>;
}

export interface Login<Session> {
  /** If `work` throws `sessionExpired()`, the host has not acted on it, and it runs once more after a new login. */
  use<T>(signal: AbortSignal, work: (session: Session) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

export const sessionExpired = (): ShoalError =>
  new ShoalError('UNREACHABLE', 'The hypervisor ended the session', { details: { isExpired: true } });

const isExpired = (thrown: unknown): boolean =>
  thrown instanceof ShoalError && thrown.details.isExpired === true;

export const openLogin = <Session>(
  { clock }: Runtime,
  { address, username, passwordFile }: HttpsSettings,
  protocol: LoginProtocol<Session>,
): Login<Session> => {
  const closer = new AbortController();
  let current: Promise<Session> | undefined;
  let refused: { readonly password: string; readonly untilMs: number } | undefined;
  // Not FORBIDDEN: that would put servers in ERROR for something that an operator can correct.
  const cannotLogIn = (reason: string): ShoalError =>
    new ShoalError('UNREACHABLE', `Cannot log in to ${address} as ${username}: ${reason}`);

  const logIn = async (): Promise<Session> => {
    const password = await readFile(passwordFile)
      .then(decodePassword)
      .catch((error: Error) => {
        throw cannotLogIn(`cannot read ${passwordFile}: ${error.message}`);
      });
    if (refused?.password !== password || clock.monotonicMs() >= refused.untilMs) {
      const session = await protocol.logIn(password, closer.signal);
      if (session !== undefined) return session;
      refused = { password, untilMs: clock.monotonicMs() + refusedLoginWaitMs };
    }
    throw cannotLogIn(`the host refused the password in ${passwordFile}`);
  };

  const attempt = async <T>(signal: AbortSignal, work: (session: Session) => Promise<T>): Promise<T> => {
    current ??= logIn();
    const used = current;
    const forget = (): void => {
      if (current === used) current = undefined;
    };
    used.catch(forget);
    return work(await orAbort(used, signal)).catch((thrown: unknown) => {
      if (isExpired(thrown)) forget();
      throw thrown;
    });
  };

  return {
    use: (signal, work) =>
      attempt(signal, work).catch((thrown: unknown) =>
        isExpired(thrown) ? attempt(signal, work) : Promise.reject(thrown),
      ),
    async close() {
      closer.abort(new ShoalError('ABORTED', 'The agent stops'));
      using limit = deadline('log out', logoutTimeoutMs);
      await current?.then((session) => protocol.logOut(session, limit.signal)).catch(() => undefined);
    },
  };
};
