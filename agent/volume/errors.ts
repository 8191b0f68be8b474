/** Cinder's errors. Clients go by the status, and some match the start of the message. */
import { ShoalError } from '../../proto/error.ts';

const invalid =
  (what: string) =>
  (reason: string): ShoalError =>
    new ShoalError('BAD_REQUEST', `Invalid ${what}: ${reason}`);

export const invalidInput = invalid('input received');
export const invalidVolume = invalid('volume');
export const invalidSnapshot = invalid('snapshot');
export const invalidBackup = invalid('backup');
export const invalidType = invalid('volume type');

export const notFound = (title: string, id: string): ShoalError =>
  new ShoalError('NOT_FOUND', `${title} ${id} could not be found.`);

export const adminOnly = (action: string): ShoalError =>
  new ShoalError('FORBIDDEN', `Only an administrator may ${action}.`);

export const unsupported = (feature: string): ShoalError => invalidInput(`${feature} is not supported.`);
