/**
 * HMAC-SHA-256 (RFC 2104) of short texts. `createHmac` makes two objects for a key each time, about 20 µs; a
 * signature takes five keys, and a small GET may take 100 µs in all.
 */
import { hash } from 'node:crypto';

const blockBytes = 64;

const padded = (key: Uint8Array, mask: number, behind: string): Buffer => {
  const block = Buffer.allocUnsafe(blockBytes + behind.length);
  const { length } = key;
  for (let at = 0; at < blockBytes; at++) block[at] = at < length ? (key[at] as number) ^ mask : mask;
  block.write(behind, blockBytes, 'latin1');
  return block;
};

/** `text`: one character a byte. Lower-case hex: a digest as bytes would take memory of its own, outside the heap. */
export const hmacSha256Hex = (key: Uint8Array, text: string): string => {
  const short = key.length > blockBytes ? hash('sha256', key, 'buffer') : key;
  return hash('sha256', padded(short, 0x5c, hash('sha256', padded(short, 0x36, text), 'binary')), 'hex');
};

export const hmacSha256 = (key: Uint8Array, text: string): Buffer =>
  Buffer.alloc(32, hmacSha256Hex(key, text), 'hex');
