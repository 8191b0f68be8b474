import { invalidInput } from '../errors.ts';

const quoted = String.raw`u?('(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")`;
const pair = new RegExp(String.raw`\s*${quoted}\s*:\s*${quoted}\s*(?:,|$)`, 'gsy');
const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', f: '\f' };

const unquote = (literal: string): string =>
  literal
    .slice(1, -1)
    .replaceAll(/\\(x[\da-f]{2}|u[\da-f]{4}|.)/gis, (_, code: string) =>
      code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (escapes[code] ?? code),
    );

/** The pairs of `{"a": "b"}`. Python clients send the `repr` of a dict, and Go clients imitate it. Throws BAD_REQUEST. */
export const dictionaryIn = (text: string): [key: string, value: string][] => {
  const inner = /^\{(.*)\}$/s.exec(text.trim())?.[1]?.trim();
  const found = [...(inner ?? '').matchAll(pair)];
  if (found.map(([whole]) => whole).join('') !== inner)
    throw invalidInput(`${text} is not a dictionary of strings.`);
  return found.map(([, key = '', value = '']) => [unquote(key), unquote(value)]);
};
