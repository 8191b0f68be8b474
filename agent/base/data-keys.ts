/**
 * The keys for encryption at rest: 32 bytes each, one after the other, oldest first. Each key rotation appends one.
 * Stored data names its key by its index, and data from before the first rotation has index 0.
 */
import { ShoalError } from '../../proto/error.ts';

export const dataKeyBytes = 32;

export interface RotatingDataKeys {
  readonly keys: Uint8Array;
  /** The index for new data. During a rotation it is not the last, which other hosts may lack. */
  readonly current: number;
}

/** A function, where the keys can be rotated while they are in use. */
export type DataKeys = Uint8Array | (() => RotatingDataKeys);

const bytesOf = (keys: DataKeys): Uint8Array => (typeof keys === 'function' ? keys().keys : keys);

export const currentDataKey = (keys: DataKeys): number =>
  typeof keys === 'function' ? keys().current : keys.length / dataKeyBytes - 1;

/** Throws BUSY if this host does not have that key yet. */
export const dataKeyAt = (keys: DataKeys, index: number): Uint8Array => {
  const key = bytesOf(keys).subarray(index * dataKeyBytes, (index + 1) * dataKeyBytes);
  if (key.length === dataKeyBytes) return key;
  throw new ShoalError('BUSY', 'Cannot decrypt the data: this host has not received the rotated keys yet');
};
