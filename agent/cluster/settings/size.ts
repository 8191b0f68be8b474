/** Sizes in settings and options: a number of bytes, or text such as `500G`. */
import { type TInteger, type TNumberOptions, Type } from 'typebox';

/** A setting in bytes. Text is converted before validation, so code only ever sees a number. */
export const Size = (options: TNumberOptions): TInteger =>
  Type.Integer({ minimum: 0, ...options, size: true });
