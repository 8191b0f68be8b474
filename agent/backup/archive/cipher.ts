/** AES-256-GCM in place. A worker thread loads this file. Each key encrypts one object, so the nonce is constant. */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { KiB } from '../../../proto/units.ts';
import { copyBytes } from '../../base/bytes.ts';
import { offload } from '../../base/thread/offload.ts';

export const tagBytes = 16;
const nonce = new Uint8Array(12);
/** Each step allocates its result, and small ones are cheap to collect. */
const stepBytes = 64 * KiB;

const transform = (cipher: { update(bytes: Uint8Array): Uint8Array }, text: Uint8Array): void => {
  for (let at = 0; at < text.length; at += stepBytes)
    copyBytes(cipher.update(text.subarray(at, at + stepBytes)), text, at);
};

/** `bytes` ends with room for the tag. Keys are hex, because only shared byte arrays go to a thread. */
const encryptInPlace = (key: string, bytes: Uint8Array): void => {
  const cipher = createCipheriv('aes-256-gcm', Buffer.from(key, 'hex'), nonce);
  transform(cipher, bytes.subarray(0, -tagBytes));
  cipher.final();
  bytes.set(cipher.getAuthTag(), bytes.length - tagBytes);
};

/** False if the tag does not match. The bytes are then worthless. */
const decryptInPlace = (key: string, bytes: Uint8Array): boolean => {
  const cipher = createDecipheriv('aes-256-gcm', Buffer.from(key, 'hex'), nonce, { authTagLength: tagBytes });
  transform(cipher, bytes.subarray(0, -tagBytes));
  try {
    cipher.setAuthTag(bytes.subarray(-tagBytes)).final();
    return true;
  } catch {
    return false;
  }
};

export const encrypt = offload(import.meta.url, encryptInPlace);
export const decrypt = offload(import.meta.url, decryptInPlace);
