/** Sizes in settings and options: a number of bytes, or text such as `500G`. */
import { type TInteger, type TNumberOptions, Type } from 'typebox';

/** A setting in bytes. Text is converted before validation, so code only ever sees a number. */
export const Size = (options: TNumberOptions): TInteger =>
  Type.Integer({ minimum: 0, ...options, size: true });

/** As in GNU coreutils, `G` and `GiB` are powers of 1024, and `GB` of 1000. Undefined if the text is not a size. */
export const parseSize = (text: string): number | undefined => {
  const match = /^(\d+(?:\.\d+)?) ?(?:([kmgtp])(i?b?)|b)?$/.exec(text.trim().toLowerCase());
  if (!match) return undefined;
  const [, amount, prefix, suffix] = match;
  const base = suffix === 'b' ? 1000 : 1024;
  const bytes = prefix ? Math.round(Number(amount) * base ** ('kmgtp'.indexOf(prefix) + 1)) : Number(amount);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
};
