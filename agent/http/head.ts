/**
 * The headers of an answer. Names are one whatever their case, and leave as they were written last: scripts look for
 * `X-Subject-Token` as the documents have it. A list, for an answer has a dozen, and node takes it as it is.
 */
import type { ApiAnswer } from './port.ts';

const isSame = (a: string, b: string): boolean =>
  a.length === b.length && (a === b || a.toLowerCase() === b.toLowerCase());

export class Head {
  /** Names and values in turn. */
  readonly fields: (string | string[])[] = [];

  has(name: string): boolean {
    return this.placeOf(name) >= 0;
  }

  set(name: string, given: string | readonly string[]): void {
    const value = given as string | string[];
    const at = this.placeOf(name);
    if (at >= 0) this.fields.splice(at, 2, name, value);
    // Node refuses one beyond ASCII behind a Content-Length.
    else if (isSame(name, 'Content-Disposition')) this.fields.unshift(name, value);
    else this.fields.push(name, value);
  }

  setDefault(name: string, value: string): void {
    if (!this.has(name)) this.set(name, value);
  }

  setAll(headers: ApiAnswer['headers']): this {
    for (const name in headers) this.set(name, headers[name] ?? '');
    return this;
  }

  private placeOf(name: string): number {
    for (let at = 0; at < this.fields.length; at += 2) if (isSame(this.fields[at] as string, name)) return at;
    return -1;
  }
}
