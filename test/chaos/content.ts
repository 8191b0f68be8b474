/** Objects that say what they are: version and length at the start, then bytes that follow from it. A mixed-up byte is seen. */
import { createCipheriv, hash } from 'node:crypto';

const headBytes = 48;

/** A key stream does not compress. Chunks that shrink below 128 KiB would never be erasure-coded. */
const fill = (version: string, bytes: number): Buffer =>
  createCipheriv('aes-256-ctr', hash('sha256', version, 'buffer'), Buffer.alloc(16)).update(
    Buffer.alloc(bytes),
  );

export const contentOf = (version: string, bytes: number): Buffer => {
  const out = fill(version, Math.max(headBytes, bytes));
  out.write(`${version} ${out.length}`.padEnd(headBytes), 0, headBytes, 'latin1');
  return out;
};

/** Undefined: these are not the bytes of any version. */
export const versionOf = (content: Buffer): string | undefined => {
  const [version = ''] = content.subarray(0, headBytes).toString('latin1').split(' ');
  return content.equals(contentOf(version, content.length)) ? version : undefined;
};
