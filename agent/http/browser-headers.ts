/** Headers that tell a browser what an answer may do, and who may read it. */
import type { IncomingMessage } from 'node:http';
import type { Head } from './head.ts';
import type { ApiAnswer } from './port.ts';

/** Without `allow-same-origin`, a page gets an origin that equals no other, so it cannot reach the panel's storage. */
const sandboxPolicy = 'sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads';

/** For every answer of an API, since any may hold a tenant's bytes. Set last, so that no stored header replaces it. */
export const sandbox = (head: Head): void => {
  head.set('Content-Security-Policy', sandboxPolicy);
  head.set('X-Content-Type-Options', 'nosniff');
};

/** Lets the panel of another host go on through this one when its own host is down. */
export const allowPanel = (head: Head, origin: string): void => {
  head.set('Access-Control-Allow-Origin', origin);
  head.set('Access-Control-Expose-Headers', '*');
};

export const isPreflight = (raw: IncomingMessage): boolean =>
  raw.method === 'OPTIONS' && raw.headers['access-control-request-method'] !== undefined;

/** The wildcards do not apply to requests with cookies, and the panel sends none. */
export const panelPreflight: ApiAnswer = {
  headers: {
    'Access-Control-Allow-Methods': '*',
    'Access-Control-Allow-Headers': '*',
    'Access-Control-Max-Age': '600',
  },
};
