/**
 * The headers of an answer. Names are one whatever their case, and leave as they were written last: scripts look for
 * `X-Subject-Token` as the documents have it.
 */
import type { ApiAnswer } from './port.ts';

export class Head {
  /** By the name in lower case. An object has as many as its uploader chose. */
  private readonly byName = new Map<string, { readonly name: string; readonly value: string | string[] }>();

  has(name: string): boolean {
    return this.byName.has(name.toLowerCase());
  }

  set(name: string, value: string | readonly string[]): void {
    this.byName.set(name.toLowerCase(), { name, value: value as string | string[] });
  }

  setDefault(name: string, value: string): void {
    if (!this.has(name)) this.set(name, value);
  }

  setAll(headers: ApiAnswer['headers']): this {
    for (const name in headers) this.set(name, headers[name] ?? '');
    return this;
  }

  /** Names and values in turn, as node takes them. */
  fields(): (string | string[])[] {
    // Node refuses one beyond ASCII behind a Content-Length.
    const first = this.byName.get('content-disposition');
    const fields = first ? [first.name, first.value] : [];
    for (const field of this.byName.values()) if (field !== first) fields.push(field.name, field.value);
    return fields;
  }
}
