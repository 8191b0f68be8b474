/** Turns an SSH public key, as people save or paste it, into the line that sshd reads. It does not check the key. */

/** Byte order marks, and the characters without width that web pages put in long words. */
const invisible = /[\ufeff\u200b\u2060\u00ad]/g;

/** The key's data starts with its type, after four bytes of length. */
const lineOf = (base64: string, comment = ''): string | undefined => {
  const head = /^[A-Za-z0-9+/]{8,}/.exec(base64)?.[0];
  if (head === undefined) return undefined;
  const data = atob(head.slice(0, head.length - (head.length % 4)));
  return `${data.slice(4, 4 + data.charCodeAt(3))} ${base64} ${comment}`.trimEnd();
};

const headerIn = (lines: readonly string[], name: string): string | undefined =>
  lines
    .find((line) => line.toLowerCase().startsWith(`${name}:`))
    ?.slice(name.length + 1)
    .trim();

/** RFC 4716, which PuTTYgen's "Save public key" writes. A backslash continues a header. */
const fromRfc4716 = (text: string): string | undefined => {
  const lines = text
    .replaceAll('\\\n', '')
    .split('\n')
    .map((line) => line.trim());
  const body = lines.slice(1, lines.indexOf('---- END SSH2 PUBLIC KEY ----'));
  const comment = headerIn(body, 'comment')?.replace(/^"(.*)"$/, '$1');
  return lineOf(body.filter((line) => !line.includes(':')).join(''), comment);
};

/** The public half of PuTTY's `.ppk` file, which is never encrypted. */
const fromPutty = (text: string): string | undefined => {
  const lines = text.split('\n').map((line) => line.trim());
  const base64 = /^Public-Lines:.*\n([^:]*)\nPrivate-Lines:/m.exec(text)?.[1]?.replace(/\s/g, '') ?? '';
  return lineOf(base64, headerIn(lines, 'comment'));
};

/** A key that sshd can read is returned unchanged. Nothing of a `.ppk` file's private half is ever returned. */
export const cleanPublicKey = (given: string): string => {
  const text = given.replace(invisible, '');
  const trimmed = text.replace(/\r\n?/g, '\n').trim();
  if (trimmed.startsWith('---- BEGIN SSH2 PUBLIC KEY ----')) return fromRfc4716(trimmed) ?? text;
  if (trimmed.includes('PuTTY-User-Key-File-')) return fromPutty(trimmed) ?? 'PuTTY-User-Key-File';
  return (
    text
      .replace(/\r(?!\n)/g, '\n')
      .replace(/[^\S \t\r\n]/g, ' ')
      // Mail programs break the line before the long word.
      .replace(/^(\s*\S+)[ \t]*\r?\n\s*(?=AAAA)/, '$1 ')
  );
};
