/** A logged-in client of a cloud's APIs. Every call names a route of `proto/rest` or a path below one of its APIs. */
import { type ErrorCode, errorTable, ShoalError } from '../proto/error.ts';
import { type AnswerOf, type ApiName, apiPrefix, type Method, type Route } from '../proto/rest/route.ts';
import { type Hosts, openHosts } from './cloud/failover.ts';
import { logInWithPasscode } from './cloud/passcode.ts';
import { type TlsOptions, tlsOptionsOf } from './cloud/transport.ts';
import { type Cloud, type CloudChoice, readCloud } from './clouds.ts';

export interface CallOptions {
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Plain data goes as JSON; a stream or bytes as they are. */
  readonly json?: unknown;
  readonly body?: BodyInit | AsyncIterable<Uint8Array>;
  readonly signal?: AbortSignal;
}

export interface Client {
  /** Of the host in use, which changes when that host fails. */
  readonly origin: string;
  /** For connections beside `fetch`, such as WebSockets. */
  tlsOptions(): TlsOptions;
  readonly projectId: string;
  readonly userId: string;
  call<R extends Route>(route: R, options?: CallOptions): Promise<AnswerOf<R>>;
  fetch(api: ApiName, method: Method, path: string, options?: CallOptions): Promise<Response>;
  json<T>(api: ApiName, method: Method, path: string, options?: CallOptions): Promise<T>;
}

const codeOfStatus = new Map<number, ErrorCode>([
  ...Object.entries(errorTable).map(([code, { status }]) => [status, code as ErrorCode] as const),
  [403, 'FORBIDDEN'],
  [409, 'CONFLICT'],
  [500, 'INTERNAL'],
  [503, 'BUSY'],
]);

const entities: Readonly<Record<string, string>> = { '&lt;': '<', '&gt;': '>', '&quot;': '"', '&amp;': '&' };

const textOf = (html: string): string =>
  html
    .replace(/<[^<>]*>/g, ' ')
    .replace(/&(lt|gt|quot|amp);/g, (entity) => entities[entity] ?? entity)
    .replace(/\s+/g, ' ')
    .trim();

/** An error page states its status in the title and the heading. That is kept only if the page says nothing else. */
const plain = (html: string): string => {
  const body = html.replace(/<title>[^<]*<\/title>/, '');
  return textOf(body.replace(/<h1>[^<]*<\/h1>/, '')) || textOf(body);
};

/** The sentence inside any of the APIs' error shapes. */
const messageOf = (body: string): string => {
  try {
    const parsed: unknown = JSON.parse(body);
    const inner = typeof parsed === 'object' && parsed !== null ? Object.values(parsed)[0] : undefined;
    const message =
      typeof inner === 'object' && inner !== null && 'message' in inner ? inner.message : undefined;
    return typeof message === 'string' ? message : body;
  } catch {
    return plain(body);
  }
};

const refused = async (action: string, response: Response): Promise<ShoalError> => {
  const message = messageOf(await response.text());
  const code = codeOfStatus.get(response.status) ?? (response.status < 500 ? 'BAD_REQUEST' : 'INTERNAL');
  return new ShoalError(code, message || `${action} was answered with status ${response.status}`);
};

const send = async (hosts: Hosts, ...request: Parameters<Hosts['send']>): Promise<Response> => {
  const response = await hosts.send(...request);
  if (!response.ok) throw await refused(request[0], response);
  return response;
};

interface LoggedIn {
  readonly token: string;
  readonly projectId: string;
  readonly userId: string;
  /** On this process's clock, because the cloud's may differ. */
  readonly renewAtMs: number;
}

interface Token {
  readonly project?: { readonly id: string };
  readonly user?: { readonly id: string };
  readonly issued_at?: string;
  readonly expires_at?: string;
}

/** A command may connect several times, and asks for a code once. */
const passcodeLogins = new Map<string, LoggedIn>();
const loginKey = ({ authUrl, auth, totp }: Cloud): string => JSON.stringify([authUrl, auth, totp]);

const logIn = async (hosts: Hosts, cloud: Cloud, auth: object, hasPasscode: boolean): Promise<LoggedIn> => {
  const base = cloud.authUrl.endsWith('/v3') ? cloud.authUrl : `${cloud.authUrl}/v3`;
  const init = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ auth }),
  };
  // A second login does no harm, and a one-time code is good for it too.
  const response = await send(hosts, 'log in', `${new URL(base).pathname}/auth/tokens`, init, true);
  const token = response.headers.get('x-subject-token');
  const answer = (await response.json()) as { token?: Token };
  if (token === null)
    throw new ShoalError('NOT_AUTHENTICATED', `Cannot log in at ${base}: the answer has no token`);
  const { project, user, issued_at = '', expires_at = '' } = answer.token ?? {};
  // A login that needs the user is put off for as long as possible.
  const usedShare = hasPasscode ? 0.98 : 0.5;
  const renewAtMs = performance.now() + (Date.parse(expires_at) - Date.parse(issued_at)) * usedShare;
  const login = { token, projectId: project?.id ?? '', userId: user?.id ?? '', renewAtMs };
  if (hasPasscode) passcodeLogins.set(loginKey(cloud), login);
  return login;
};

const currentLogin = async (hosts: Hosts, cloud: Cloud): Promise<LoggedIn> => {
  const kept = passcodeLogins.get(loginKey(cloud));
  if (kept && performance.now() <= kept.renewAtMs) return kept;
  return logInWithPasscode(cloud, kept !== undefined, (auth, hasPasscode) =>
    logIn(hosts, cloud, auth, hasPasscode),
  );
};

export const connect = async (choice: CloudChoice): Promise<Client> => {
  const cloud = readCloud(choice);
  const hosts = await openHosts(cloud);
  let login = await currentLogin(hosts, cloud);
  let renewal: Promise<LoggedIn> | undefined;
  const { projectId, userId } = login;

  /** A long transfer or wait outlasts its token. */
  const freshToken = async (): Promise<string> => {
    if (performance.now() > login.renewAtMs) {
      renewal ??= currentLogin(hosts, cloud).finally(() => {
        renewal = undefined;
      });
      login = await renewal;
    }
    return login.token;
  };

  const request = async (
    api: ApiName,
    method: Method,
    path: string,
    options: CallOptions = {},
  ): Promise<Response> => {
    // The URL parser would resolve these, and the request would reach another resource.
    if (/\/\.\.?(\/|$)/.test(path)) throw new ShoalError('BAD_REQUEST', 'Cannot use "." or ".." as a name');
    const token = await freshToken();
    const url = new URL(hosts.origin() + apiPrefix[api] + path);
    for (const [name, value] of Object.entries(options.query ?? {}))
      if (value !== undefined) url.searchParams.set(name, value);
    const body = options.json === undefined ? options.body : JSON.stringify(options.json);
    return send(hosts, `${method} ${url.pathname}`, url.pathname + url.search, {
      method,
      headers: {
        'x-auth-token': token,
        ...(options.json !== undefined && { 'content-type': 'application/json' }),
        ...options.headers,
      },
      ...(body !== undefined && { body: body as BodyInit, duplex: 'half' }),
      ...(options.signal && { signal: options.signal }),
    } as RequestInit);
  };

  const client: Client = {
    get origin() {
      return hosts.origin();
    },
    tlsOptions: () => tlsOptionsOf(cloud.tls),
    projectId,
    userId,
    fetch: request,
    json: async <T>(api: ApiName, method: Method, path: string, options?: CallOptions) =>
      (await request(api, method, path, options)).json() as Promise<T>,
    async call(route, options) {
      const path = route.path.replace(/:([a-zA-Z]+)/g, (_, name: string) =>
        encodeURIComponent(options?.params?.[name] ?? ''),
      );
      const response = await request(route.api, route.method, path, options);
      const text = await response.text();
      return (text === '' ? undefined : JSON.parse(text)) as never;
    },
  };
  return client;
};
