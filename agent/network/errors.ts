/** Neutron's error types. Clients pick an exception class by the type, and some match parts of the message. */
import { type ErrorCode, ShoalError } from '../../proto/error.ts';

const withCode =
  (code: ErrorCode) =>
  (type: string, message: string): ShoalError =>
    new ShoalError(code, message, { details: { type } });

export const badRequest = withCode('BAD_REQUEST');
export const notFound = withCode('NOT_FOUND');
export const conflict = withCode('CONFLICT');

export const invalidInput = (reason: string): ShoalError =>
  badRequest('InvalidInput', `Invalid input for operation: ${reason}.`);

export const forbidden = (message: string): ShoalError =>
  withCode('FORBIDDEN')('PolicyNotAuthorized', message);

/** Returns the items, or throws BAD_REQUEST if two are equal. */
export const refuseDuplicates = <Item>(what: string, items: readonly Item[]): readonly Item[] => {
  const texts = items.map((item) => JSON.stringify(item));
  const unseen = new Set(texts);
  const duplicate = texts.find((text) => !unseen.delete(text));
  if (duplicate) throw invalidInput(`duplicate ${what} ${duplicate}`);
  return items;
};
