/**
 * Invites and credentials are written with a quorum or not at all. Kept on one host until later, they could be neither
 * used nor revoked, and a delayed password reset could overwrite a newer one.
 */
import { hasCode, ShoalError } from '../../proto/error.ts';

/** For `catch`: rethrows, and tells the operator what to do if the cause is a missing quorum. */
export const explainQuorum =
  (action: string) =>
  (cause: unknown): never => {
    if (!hasCode(cause, 'QUORUM_MISSED', 'TIMEOUT')) throw cause;
    throw new ShoalError(
      cause.code,
      `Cannot ${action} without a quorum. Start the hosts that are down ("shoal host list"), or remove lost hosts ` +
        'with "shoal host remove --force NAME", which needs no credentials. Then repeat this command',
      { cause },
    );
  };
