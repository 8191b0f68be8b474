/** A secret and the data keys that it wraps (AES key wrap, RFC 3394). */
import { createCipheriv, createDecipheriv, hash, hkdfSync } from 'node:crypto';
import { ShoalError } from '../../../proto/error.ts';
import { generationMax, type HeldKeys, type KeySet } from '../../../proto/message/keys.ts';
import type { ClusterFacts } from '../../../proto/message/peer.ts';
import { toBase64Url } from '../../base/bytes.ts';
import { currentDataKey, dataKeyBytes } from '../../base/data-keys.ts';
import type { Chance } from '../../runtime/ports.ts';

const algorithm = 'id-aes256-wrap';
const defaultIv = Buffer.alloc(8, 0xa6);

const wrappingKey = (secret: string): Uint8Array =>
  new Uint8Array(hkdfSync('sha256', Buffer.from(secret, 'base64url'), '', 'shoal data keys', 32));

export const wrapKeys = (secret: string, dataKeys: Uint8Array): KeySet => {
  const cipher = createCipheriv(algorithm, wrappingKey(secret), defaultIv);
  const wrapped = Buffer.concat([cipher.update(dataKeys), cipher.final()]);
  return { generation: currentDataKey(dataKeys), secret, dataKeys: toBase64Url(wrapped) };
};

/** Throws DAMAGED. */
export const unwrapKeys = ({ generation, secret, dataKeys }: KeySet): Buffer => {
  try {
    const cipher = createDecipheriv(algorithm, wrappingKey(secret), defaultIv);
    const keys = Buffer.concat([cipher.update(Buffer.from(dataKeys, 'base64url')), cipher.final()]);
    if (currentDataKey(keys) !== generation) throw new Error('their number is wrong');
    return keys;
  } catch (cause) {
    throw new ShoalError('DAMAGED', 'Cannot unwrap the data keys: copy cluster.json from another host', {
      cause,
    });
  }
};

/** Names a secret without revealing it. */
export const secretId = (secret: string): string => hash('sha256', `shoal secret id\n${secret}`, 'base64url');

/** Until the first rotation, the secret is also the one data key, as in the releases that had no rotation. */
export const heldKeysOf = ({ secret, keys }: Pick<ClusterFacts, 'secret' | 'keys'>): HeldKeys =>
  keys ?? { current: wrapKeys(secret, Buffer.from(secret, 'base64url')), former: [] };

/** A new secret and a new data key. Generations that are skipped get data keys that nothing uses. */
export const drawKeys = (chance: Pick<Chance, 'bytes'>, current: KeySet, generation: number): KeySet => {
  if (generation > generationMax)
    throw new ShoalError('CONFLICT', `Cannot rotate the keys more than ${generationMax} times`);
  const added = chance.bytes((generation - current.generation) * dataKeyBytes);
  return wrapKeys(toBase64Url(chance.bytes(32)), Buffer.concat([unwrapKeys(current), added]));
};
