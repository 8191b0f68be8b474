/** An error of the target ends or delays the whole run. Any other may concern only one resource. */
import { ShoalError } from '../../../proto/error.ts';

export const isTargetError = ({ details }: ShoalError): boolean => details.isOfTarget === true;

export const atTarget = <T>(work: Promise<T>): Promise<T> =>
  work.catch((cause: unknown) => {
    if (!(cause instanceof ShoalError)) throw cause;
    throw new ShoalError(cause.code, cause.message, { cause, details: { isOfTarget: true } });
  });
