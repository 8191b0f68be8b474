/** A bucket as a website: which key a path means, and where it is sent on instead. Pure. */
import { headerValue } from '../metadata.ts';

/** Where to, in place of what was asked for. */
export interface WebRedirect {
  readonly host?: string;
  readonly protocol?: 'http' | 'https';
  /** Default 301. */
  readonly status?: number;
  readonly key?: string;
  /** In place of the prefix of its condition. */
  readonly prefix?: string;
}

export interface WebRule {
  readonly prefix?: string;
  /** Counts once the object was looked for; absent: before. */
  readonly status?: number;
  readonly redirect: WebRedirect;
}

export type Website =
  | { readonly all: { readonly host: string; readonly protocol?: 'http' | 'https' } }
  | { readonly index: string; readonly error?: string; readonly rules: readonly WebRule[] };

export const indexKey = (key: string, index: string): string =>
  key === '' || key.endsWith('/') ? key + index : key;

/** The first rule whose conditions hold. `status` undefined: nothing was looked for yet. */
export const ruleFor = (
  rules: readonly WebRule[],
  key: string,
  status: number | undefined,
): WebRule | undefined => rules.find((rule) => rule.status === status && key.startsWith(rule.prefix ?? ''));

/** The path of a key. Two slashes at its start would name another host. */
export const keyLocation = (key: string, before = ''): string => {
  const path = encodeURI(key).replaceAll(/[?#]/g, encodeURIComponent);
  return `/${before}${before === '' ? path.replace(/^\//, '%2F') : path}`;
};

/** `search` is the query of the request, with its `?`. It follows the key, unless the rule has a query or fragment itself. */
export const redirectTo = (
  { prefix = '', redirect }: WebRule,
  key: string,
  origin: string,
  search = '',
): { readonly status: number; readonly location: string } => {
  const here = new URL(origin);
  const base =
    redirect.host === undefined && redirect.protocol === undefined
      ? ''
      : `${redirect.protocol ?? here.protocol.replace(':', '')}://${headerValue(redirect.host ?? here.host)}`;
  // What the rule says may have a query or a fragment.
  const fixed = encodeURI(redirect.key ?? redirect.prefix ?? '').replace(/[?#].*/, (tail) =>
    tail.replaceAll(/%25(?=[\da-f]{2})/gi, '%'),
  );
  const rest = redirect.key === undefined ? key.slice(redirect.prefix === undefined ? 0 : prefix.length) : '';
  const location = base + keyLocation(rest, fixed);
  const keepsQuery = redirect.key === undefined && !/[?#]/.test(location);
  return { status: redirect.status ?? 301, location: keepsQuery ? location + search : location };
};
