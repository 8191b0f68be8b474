/** One HTTP request to the cluster's APIs, with a timeout, failover to another host, and a readable error. */
import type { Method } from '../../../proto/rest/route.ts';
import { apiOrigin, chooseHost, markReached } from './reach.ts';

/** A frozen host accepts connections and never answers. */
const timeoutMsDefault = 30_000;
/** How often a request that got 429 is sent again, and the longest wait that is taken for it. */
const rateLimitRetriesMax = 3;
const retryAfterSecondsMax = 2;

/** A failed request. The status is 0 if no answer came. */
export class ApiError extends Error {
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const hasStatus = (error: unknown, status: number): boolean =>
  error instanceof ApiError && error.status === status;

/** For `catch`: a 404 becomes `undefined`. */
export const ignoreNotFound = (error: unknown): undefined => {
  if (!hasStatus(error, 404)) throw error;
};

/** The APIs send errors as JSON with one object that has a message, as an HTML page, or as plain text. */
export const errorOf = (status: number, body: string): ApiError => {
  try {
    const [inner] = Object.values(JSON.parse(body) as Record<string, { message?: unknown }>);
    if (typeof inner?.message === 'string') return new ApiError(status, inner.message);
  } catch {
    // Not JSON.
  }
  const page = /^\s*<(!doctype|html)/i.test(body) && new DOMParser().parseFromString(body, 'text/html').body;
  if (page) page.querySelector('h1')?.remove();
  const text = (page ? page.textContent : body).replace(/\s+/g, ' ').trim();
  return new ApiError(status, text || `The host answered with status ${status}.`);
};

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

export interface CallOptions {
  readonly query?: Query | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: unknown;
  readonly body?: string;
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
  /** May it be sent again to another host if no answer came? By default only GET and HEAD may. */
  readonly isRepeatable?: boolean;
}

export const urlOf = (path: string, query: Query = {}): string => {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(value)}`,
  );
  return `${apiOrigin()}${path}${pairs.length > 0 ? `?${pairs.join('&')}` : ''}`;
};

const sendOnce = (method: Method, path: string, options: CallOptions): Promise<Response> => {
  const { json, signal, timeoutMs = timeoutMsDefault } = options;
  return fetch(urlOf(path, options.query), {
    method,
    cache: 'no-store',
    headers: { ...(json !== undefined && { 'content-type': 'application/json' }), ...options.headers },
    body: json === undefined ? (options.body ?? null) : JSON.stringify(json),
    signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]),
  });
};

/** A request that got 429 has changed nothing, so any method may be repeated. */
const send = async (method: Method, path: string, options: CallOptions): Promise<Response> => {
  for (let retries = 0; ; retries += 1) {
    const response = await sendOnce(method, path, options);
    const seconds = Number(response.headers.get('retry-after'));
    const mayWait = seconds > 0 && seconds <= retryAfterSecondsMax && retries < rateLimitRetriesMax;
    if (response.status !== 429 || !mayWait) return response;
    await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
  }
};

/** Throws an ApiError, or the reason with which `signal` was aborted. */
export const call = async (method: Method, path: string, options: CallOptions = {}): Promise<Response> => {
  const { isRepeatable = method === 'GET' || method === 'HEAD' } = options;
  const response = await send(method, path, options)
    .catch(async (error: unknown) => {
      if (options.signal?.aborted || !(await chooseHost()) || !isRepeatable) throw error;
      return send(method, path, options);
    })
    .catch((error: unknown) => {
      if (options.signal?.aborted) throw error;
      const doubt = isRepeatable ? '' : ' The change may have taken effect: check before you repeat it.';
      throw new ApiError(0, `The host does not answer.${doubt}`);
    });
  markReached();
  if (!response.ok) throw errorOf(response.status, await response.text());
  return response;
};
