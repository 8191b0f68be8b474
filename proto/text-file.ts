/** Text as people's editors and shells save it. */

/** Windows PowerShell writes UTF-16. Without a byte order mark, the zero byte of a first ASCII letter gives it away. */
const encodingOf = ([first, second]: Uint8Array): string => {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0) ? 'utf-16be' : 'utf-8';
};

export const isUtf16 = (bytes: Uint8Array): boolean => encodingOf(bytes) !== 'utf-8';

/**
 * UTF-8 or UTF-16, without its byte order mark and with LF line ends. Throws an Error whose message follows
 * "Cannot read FILE:". `isLenient` replaces bytes of other encodings, for files where only comments can have them.
 */
export const decodeText = (bytes: Uint8Array, { isLenient = false } = {}): string => {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: !isLenient }).decode(bytes).replace(/\r\n?/g, '\n');
  } catch (cause) {
    throw new Error('its encoding is unknown. Save it as UTF-8', { cause });
  }
};

/** The one line that is not blank, with its spaces. Throws like `decodeText`. */
export const decodePassword = (bytes: Uint8Array): string => {
  const lines = decodeText(bytes)
    .split('\n')
    .filter((line) => line.trim() !== '');
  const [password] = lines;
  if (password === undefined) throw new Error('it is empty');
  if (lines.length > 1) throw new Error(`it has ${lines.length} lines, and a password is one line`);
  if (password.includes('\0')) throw new Error('it has zero bytes. Save it as UTF-8');
  return password;
};
