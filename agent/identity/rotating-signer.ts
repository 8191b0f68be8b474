/**
 * Ties tokens to the cluster secret. The host's key signs the token followed by a key derived from the secret, so a
 * token ends when its secret's overlap does, and is no longer than before.
 */
import { hash } from 'node:crypto';
import type { Keyring, Secret } from '../peer/keys/keyring.ts';
import type { Signer } from './token.ts';

/** Generation 0 adds nothing, as in the releases that had no rotation. */
const withKey = (bytes: Uint8Array, { generation, secret }: Secret): Uint8Array =>
  generation === 0 ? bytes : Buffer.concat([bytes, hash('sha256', `shoal token key\n${secret}`, 'buffer')]);

export const rotatingSigner = (
  host: Signer,
  keyring: Pick<Keyring, 'held' | 'accepted'>,
  checked: () => Promise<void>,
): Signer => ({
  ...host,
  async sign(bytes) {
    await checked();
    return host.sign(withKey(bytes, keyring.held().current));
  },
  async verify(hostId, bytes, signature) {
    await checked();
    for (const secret of keyring.accepted().toReversed())
      if (await host.verify(hostId, withKey(bytes, secret), signature)) return true;
    return false;
  },
  oldestKey: () => keyring.accepted()[0]?.generation ?? 0,
});
