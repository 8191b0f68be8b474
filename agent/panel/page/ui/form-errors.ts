/** Finds what is wrong with a form's values, and which field an API's error is about. */
import type { Field, Values } from './field.ts';

/** Messages by field name. The empty name stands for the whole form. */
export type Errors = Readonly<Record<string, string>>;

/** Thrown by a form's `submit` when it knows the field. */
export class FieldError extends Error {
  readonly field: string;
  constructor(field: string, message: string) {
    super(message);
    this.field = field;
  }
}

/** For `catch`: shows the error at this field. */
export const atField =
  (field: string) =>
  (error: Error): never => {
    throw error.name === 'AbortError' ? error : new FieldError(field, error.message);
  };

const problemOf = (field: Field, values: Values<string>): string | false | undefined => {
  const value = values[field.name] ?? '';
  if (value === '') {
    const mayBeEmpty =
      field.isOptional || field.type === 'checkbox' || field.options?.some((o) => o.value === '');
    return !mayBeEmpty && (field.options || field.type === 'file' ? 'Choose one.' : 'Fill in this field.');
  }
  if (field.type === 'number') {
    const { min = 0, max = Infinity } = field.attributes ?? {};
    if (!/^-?\d+$/.test(value) || Number(value) < Number(min) || Number(value) > Number(max))
      return `Enter a whole number ${max === Infinity ? `of ${min} or more` : `from ${min} to ${max}`}.`;
  }
  return field.check?.(value, values);
};

export const validate = (fields: readonly Field[], values: Values<string>): Errors =>
  Object.fromEntries(
    fields.map((field) => [field.name, problemOf(field, values)]).filter(([, text]) => text),
  );

/** The schema validator's messages name a JSON path, which means nothing beside a field. */
const reword = (message: string): string =>
  message
    .replace(
      /^Cannot read "[^"]+" of [^:]+: it must match pattern .*/,
      'This value is not in the expected form.',
    )
    .replace(/^Cannot read "[^"]+" of [^:]+: it (.*)/, 'This value $1.');

const isAboutInput = (error: Error): boolean =>
  [400, 401, 403, 404, 409, 413, 415].includes((error as { status?: number }).status ?? 0);

export const placeError = (error: Error, fields: readonly Field[], values: Values<string>): Errors => {
  const { message } = error;
  if (error instanceof FieldError)
    return { [fields.some(({ name }) => name === error.field) ? error.field : '']: reword(message) };
  const tokens = new Set(message.split(/[\s"',;()]+/).map((token) => token.replace(/[.:]$/, '')));
  const isNamed = ({ name }: Field): boolean => new RegExp(`\\b${name}\\b`, 'i').test(message);
  const isQuoted = ({ name }: Field): boolean =>
    (values[name] ?? '').length > 2 && tokens.has(values[name] ?? '');
  const field =
    isAboutInput(error) &&
    (fields.find(({ errors }) => errors?.test(message)) ??
      fields.find(isNamed) ??
      fields.find(isQuoted) ??
      (fields.length === 1 && fields[0]));
  return field ? { [field.name]: reword(message) } : { '': message };
};
