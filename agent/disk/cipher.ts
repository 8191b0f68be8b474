/** Encryption at rest: AES-256-CTR with a key per project, and a random salt per pack or log segment. */
import { createCipheriv, hkdfSync } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { Chance } from '../runtime/ports.ts';

export const saltBytes = 12;

export interface Salted {
  /** Also seeds the checksums, so that a block from another place never passes. */
  readonly salt: Uint8Array;
  /** The project whose key encrypts the blocks. Null: they are not encrypted. */
  readonly key: string | null;
}

export interface Cipher {
  /** For a new pack or segment. */
  salted(projectId: string): Salted;
  /** Encrypts or decrypts. Each `position` must be used for one content only, and ranges must not overlap. */
  apply(salted: Salted, position: number, bytes: Uint8Array): Uint8Array;
}

/** Where the checksums of a pack or segment start from. Add the position of what is checked. */
export const checksumSeed = ({ salt }: Salted): number => crc32(salt);
export const checksum = (bytes: Uint8Array, seed: number): number => crc32(bytes, seed >>> 0);

/** `secret` is the cluster's. Positions count in units of 16 bytes. */
export const openCipher = (secret: Uint8Array, chance: Chance, isOn: () => boolean): Cipher => {
  const keys = new Map<string, Uint8Array>();
  const keyOf = (project: string): Uint8Array => {
    const key = keys.get(project) ?? new Uint8Array(hkdfSync('sha256', secret, project, 'shoal disk', 32));
    keys.set(project, key);
    return key;
  };
  return {
    salted: (projectId) => ({ salt: chance.bytes(saltBytes), key: isOn() ? projectId : null }),
    apply({ salt, key }, position, bytes) {
      if (key === null) return bytes;
      const counter = Buffer.alloc(16);
      counter.set(salt);
      counter.writeUInt32BE(position, saltBytes);
      return createCipheriv('aes-256-ctr', keyOf(key), counter).update(bytes);
    },
  };
};
