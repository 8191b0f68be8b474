/** File names as users see them (text), and as disks hold them (bytes in a Latin-1 string). */
import { isUtf8 } from 'node:buffer';

export const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');

/** A name that is not UTF-8 gets `\xe9` for the byte 0xe9. */
export const textOf = (name: string): string => {
  const bytes = Buffer.from(name, 'latin1');
  return isUtf8(bytes)
    ? bytes.toString()
    : name.replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`);
};

/** The names that `textOf` may have shown as this text, the literal one first. */
export const spellingsOf = (text: string): Set<string> =>
  new Set([
    bytesOf(text),
    bytesOf(text).replace(/\\x([89a-f][0-9a-f])/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    ),
  ]);
