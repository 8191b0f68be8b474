/** How an error travels on the bulk channel. */
import { asShoalError, type ErrorCode, errorTable, ShoalError } from '../../../proto/error.ts';

export interface ToldError {
  readonly code: string;
  readonly message: string;
  readonly details: unknown;
}

export const toldOf = (thrown: unknown): ToldError => {
  const { code, message, details } = asShoalError(thrown);
  return { code, message, details };
};

export const errorFrom = ({ code, message, details }: ToldError): ShoalError =>
  new ShoalError(Object.hasOwn(errorTable, code) ? (code as ErrorCode) : 'INTERNAL', String(message), {
    details: typeof details === 'object' && details !== null ? { ...details } : {},
  });

export const senderGone = (cause?: unknown): ShoalError =>
  new ShoalError('ABORTED', 'The sending host disconnected before the end of its body', { cause });
