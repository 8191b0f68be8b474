/** JSON that a person edited: any editor's encoding is read, and every key keeps its line for messages. */

import { parse, type ValueNode } from '@humanwhocodes/momoa';
import { ShoalError } from '../../../proto/error.ts';
import { decodeText } from '../../../proto/text-file.ts';
import type { Path } from './schema-tree.ts';

export interface JsonFile {
  readonly value: unknown;
  /** Keys that stand twice in one object. The last value counts. */
  readonly duplicates: readonly Path[];
  lineOf(path: Path): number;
}

const childrenOf = (node: ValueNode): [key: string, node: ValueNode][] => {
  if (node.type === 'Array') return node.elements.map(({ value }, index) => [String(index), value]);
  if (node.type !== 'Object') return [];
  return node.members.map(({ name, value }) => [name.type === 'String' ? name.value : name.name, value]);
};

const parseText = (text: string): JsonFile => {
  if (text.trim() === '') throw new Error('it is empty');
  const lines = new Map<string, number>();
  const duplicates: Path[] = [];
  const visit = (node: ValueNode, path: Path): void => {
    const key = JSON.stringify(path);
    if (lines.has(key)) duplicates.push(path);
    lines.set(key, node.loc.start.line);
    for (const [name, child] of childrenOf(node)) visit(child, [...path, name]);
  };
  visit(parse(text).body, []);
  return { value: JSON.parse(text), duplicates, lineOf: (path) => lines.get(JSON.stringify(path)) ?? 1 };
};

/** Throws DAMAGED, with the line and column of a syntax error. */
export const parseJsonFile = (file: string, bytes: Uint8Array): JsonFile => {
  try {
    return parseText(decodeText(bytes));
  } catch (cause) {
    const { line, column, message } = cause as Error & { line?: number; column?: number };
    const reason =
      line === undefined
        ? message
        : `syntax error in line ${line}, column ${column}. JSON needs double quotes around text and commas ` +
          'between entries, and allows no comments or trailing commas';
    throw new ShoalError('DAMAGED', `Cannot read ${file}: ${reason}`, { cause });
  }
};
