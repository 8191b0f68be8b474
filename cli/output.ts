/** What the command prints: tables for people, JSON for programs. Nothing else goes to standard output. */
import { bytes } from '../proto/size-text.ts';
export type Format = 'table' | 'json';

export interface Column<Row> {
  readonly title: string;
  readonly value: (row: Row) => string | number | null | undefined;
  /** Numbers read better from the right. */
  readonly right?: boolean;
}

const control = /\p{Cc}/gu;

/** A cell holds what the cloud's users typed: control characters must not reach the terminal. */
export const cell = (value: string | number | null | undefined): string =>
  String(value ?? '-').replace(control, '?');

/** A message for people, on standard error. It may quote users' text too. */
export const say = (message: string): void =>
  void process.stderr.write(`${message.split('\n').map(cell).join('\n')}\n`);

/** Standard output, for a command whose only work is to stream data there. It ends when its reader has gone. */
export const streamedOutput = (): NodeJS.WriteStream => {
  if (!process.stdout.listeners('error').includes(endUnread)) process.stdout.on('error', endUnread);
  return process.stdout;
};

const endUnread = ({ code }: NodeJS.ErrnoException): void => {
  if (code === 'EPIPE') process.exit();
};

export const table = <Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string => {
  const cells = rows.map((row) => columns.map((column) => cell(column.value(row))));
  const widths = columns.map((column, at) =>
    Math.max(column.title.length, ...cells.map((line) => line[at]?.length ?? 0)),
  );
  const line = (texts: readonly string[]): string =>
    texts
      .map((text, at) => (columns[at]?.right ? text.padStart(widths[at] ?? 0) : text.padEnd(widths[at] ?? 0)))
      .join('  ')
      .trimEnd();
  return [line(columns.map((column) => column.title)), ...cells.map(line)].join('\n');
};

export const printList = <Row>(format: Format, rows: readonly Row[], columns: readonly Column<Row>[]): void =>
  void process.stdout.write(`${format === 'json' ? JSON.stringify(rows, null, 2) : table(rows, columns)}\n`);

type Field = readonly [name: string, text: string];

/** An item of a list gets one line if that is no longer than this, and else one line for each of its fields. */
const itemCharsMax = 100;

const isNested = (value: unknown): value is object => typeof value === 'object' && value !== null;

/** The operator API names a number's unit at the end of its field. */
const scalarText = (name: string, value: unknown): string => {
  if (typeof value === 'number' && name.endsWith('Bytes')) return bytes(value);
  if (typeof value === 'number' && /atMs$/i.test(name)) return new Date(value).toJSON();
  return String(value ?? '').replace(/\n$/, '') || '-';
};

/** Nested fields get dotted names, such as `metadata.role`. */
const fieldsOf = (name: string, value: unknown): Field[] => {
  if (!isNested(value)) return [[name, scalarText(name, value)]];
  const entries = Object.entries(value).filter(([, each]) => each !== undefined);
  if (entries.length === 0) return [[name, '-']];
  if (!Array.isArray(value))
    return entries.flatMap(([key, each]) => fieldsOf(name ? `${name}.${key}` : key, each));
  if (!value.some(isNested)) return [[name, value.join(', ')]];
  const lines = value.map((item) =>
    fieldsOf('', item)
      .map((field) => field.filter(Boolean).join('='))
      .join(' '),
  );
  return lines.every((line) => line.length <= itemCharsMax)
    ? lines.map((line) => [name, line])
    : value.flatMap((item, at) => fieldsOf(`${name}.${at + 1}`, item));
};

/** One thing: a name and value a line. The API's `links` are of use only to programs. */
export const printOne = (format: Format, thing: Readonly<Record<string, unknown>>): void => {
  if (format === 'json') return void process.stdout.write(`${JSON.stringify(thing, null, 2)}\n`);
  const { links, ...shown } = thing;
  printList(format, fieldsOf('', isNested(links) ? shown : thing), [
    { title: 'FIELD', value: ([name]) => name },
    { title: 'VALUE', value: ([, text]) => text },
  ]);
};

export { bytes };

export const duration = (seconds: number): string =>
  seconds < 120 ? `${Math.ceil(seconds)} s` : `${Math.ceil(seconds / 60)} min`;
