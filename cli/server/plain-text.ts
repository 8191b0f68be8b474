/** A guest's output, made safe for a terminal. */
import { stripVTControlCharacters } from 'node:util';

/** Removes escape sequences, then every remaining control character except tab and line feed. */
export const plainText = (text: string): string =>
  stripVTControlCharacters(text).replace(/(?![\t\n])\p{Cc}/gu, '');
