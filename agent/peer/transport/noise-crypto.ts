/**
 * Noise's own ciphers, with keys that Node has taken in once. Given plain bytes it does that anew for each message, which costs as
 * much as it takes to encrypt a short one.
 */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { defaultCrypto } from '@chainsafe/libp2p-noise/crypto';

/** Up to here noise takes WebAssembly, which wants the bytes. */
const shortBytes = 1_200;

const known = new WeakMap<Uint8Array, KeyObject>();

/** The cipher hands the key on to Node, which takes either. */
const keyFor = (key: Uint8Array, text: { readonly byteLength: number }): Uint8Array => {
  if (text.byteLength < shortBytes) return key;
  const taken = known.get(key) ?? createSecretKey(key);
  known.set(key, taken);
  return taken as unknown as Uint8Array;
};

export const noiseCrypto: typeof defaultCrypto = {
  ...defaultCrypto,
  chaCha20Poly1305Encrypt: (text, nonce, also, key) =>
    defaultCrypto.chaCha20Poly1305Encrypt(text, nonce, also, keyFor(key, text)),
  chaCha20Poly1305Decrypt: (text, nonce, also, key, into) =>
    defaultCrypto.chaCha20Poly1305Decrypt(text, nonce, also, keyFor(key, text), into),
};
