import { randomBytes } from 'node:crypto';
import { defaultCrypto } from '@chainsafe/libp2p-noise/crypto';
import test from 'ava';
import { noiseCrypto } from '../../agent/peer/transport/noise-crypto.ts';

const nonce = randomBytes(12);
const also = randomBytes(8);

for (const length of [0, 1_183, 1_200, 65_000])
  test(`${length} bytes are sealed as noise itself seals them, and opened`, (t) => {
    const [key, text] = [randomBytes(32), randomBytes(length)];
    // Twice: the second time the key is known.
    for (const _ of [1, 2]) {
      const sealed = noiseCrypto.chaCha20Poly1305Encrypt(text, nonce, also, key).subarray();
      t.deepEqual(
        Buffer.from(sealed),
        Buffer.from(defaultCrypto.chaCha20Poly1305Encrypt(text, nonce, also, key).subarray()),
      );
      const opened = noiseCrypto.chaCha20Poly1305Decrypt(sealed, nonce, also, key).subarray();
      t.deepEqual(Buffer.from(opened), text);
      t.throws(() => noiseCrypto.chaCha20Poly1305Decrypt(sealed, nonce, also, randomBytes(32)));
    }
  });
