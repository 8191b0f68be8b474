/** HMAC-SHA256 from a library, because browsers offer Web Crypto only over HTTPS. */
import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';

/** `key` is a header's value, in which each character stands for one byte. */
export const sign = (key: string, text: string): Uint8Array =>
  hmac(
    sha256,
    Uint8Array.from(key, (character) => character.charCodeAt(0)),
    new TextEncoder().encode(text),
  );
