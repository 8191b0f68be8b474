/** What is done for a request once it was admitted: on a route of an API, and outside of them. */
import type { IncomingMessage } from 'node:http';
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { BodyOf, Route } from '../../proto/rest/route.ts';
import { staffRuleOf } from '../../proto/rest/staff.ts';
import { takesCertificates, withoutKeys } from '../../proto/secret.ts';
import { checkAccessRules } from './access-rule.ts';
import { readJson } from './body.ts';
import { type Desk, type Exchange, headerOf, type Work } from './exchange.ts';
import { jsonBodyBytesMax } from './limits.ts';
import { checkPolicy, elevated } from './policy.ts';
import {
  type ApiAnswer,
  type ApiRequest,
  type Handler,
  isAdmin,
  type Principal,
  type RawRequest,
} from './port.ts';
import { addsRecords } from './record-growth.ts';
import { type Check, compileCheck } from './validate.ts';
import { changesCloud, throughGate } from './write-gate.ts';

/** A token that nobody issued is no token to a public route; a quorum that is missing stays an error there too. */
const principalFrom = async (
  desk: Desk,
  route: Route,
  raw: IncomingMessage,
): Promise<Principal | undefined> => {
  const token = headerOf(raw, 'x-auth-token');
  const authenticate = desk.authenticate();
  if (!token || !authenticate) return undefined;
  try {
    return await authenticate(token);
  } catch (thrown) {
    if (route.policy === 'public' && hasCode(thrown, 'NOT_AUTHENTICATED')) return undefined;
    throw thrown;
  }
};

const refuseCertificate = (field: string): never => {
  throw new ShoalError('BAD_REQUEST', `Cannot use ${field}: expected a certificate in PEM`);
};

async function* nothing(): AsyncGenerator<Uint8Array> {}

/** A class for the same reason as the exchange. Who spreads one has to name the signal. */
class RouteRequest<R extends Route> implements ApiRequest<R, BodyOf<R>> {
  readonly route: R;
  readonly requestId: ApiRequest['requestId'];
  readonly method: string;
  readonly origin: string;
  readonly isSecure: boolean;
  readonly tlsVersion: string | undefined;
  readonly sitePrefix: string;
  readonly path: string;
  readonly remoteAddress: string;
  readonly params: ApiRequest['params'];
  readonly query: URLSearchParams;
  readonly headers: ApiRequest['headers'];
  readonly body: BodyOf<R>;
  readonly stream: ApiRequest['stream'];
  readonly share: ApiRequest['share'];
  readonly principal?: Principal;
  private readonly exchange: Exchange;

  constructor(
    exchange: Exchange,
    origin: string,
    route: R,
    body: BodyOf<R>,
    stream: ApiRequest['stream'],
    principal: Principal | undefined,
  ) {
    const { raw } = exchange;
    this.route = route;
    this.requestId = exchange.requestId;
    this.method = raw.method ?? route.method;
    this.origin = origin;
    this.path = exchange.path;
    this.remoteAddress = exchange.arrival.address;
    this.isSecure = exchange.arrival.isSecure;
    this.tlsVersion = exchange.arrival.tlsVersion;
    this.sitePrefix = exchange.sitePrefix;
    this.params = exchange.params;
    this.query = exchange.query;
    this.headers = raw.headers;
    this.body = body;
    this.stream = stream;
    this.share = exchange.share;
    if (principal) this.principal = principal;
    this.exchange = exchange;
  }

  get signal(): AbortSignal {
    return this.exchange.signal;
  }
}

/** What happens on a route of an API. */
export const routeWork = <R extends Route>(desk: Desk, route: R, handler: Handler<R>): Work => {
  const checkBody: Check | undefined = route.body && compileCheck(route.body, 'the body');
  const checkQuery =
    route.api === 'cluster' && route.query
      ? compileCheck({ properties: route.query }, 'the query')
      : undefined;
  const bytesMax = route.bodyBytesMax ?? jsonBodyBytesMax;
  const isForOperators = route.api === 'cluster' || route.policy === 'admin';
  const needsRoom = addsRecords(route);
  const staffRule = staffRuleOf(route);
  const pemBody = route.body && takesCertificates(route.body) ? route.body : undefined;
  const isGated = changesCloud(route);
  return async (exchange) => {
    const { raw, body, query } = exchange;
    const { origin } = exchange;
    const holder = await principalFrom(desk, route, raw);
    let principal = holder && elevated(staffRule, holder);
    if (principal) checkAccessRules(principal, route.api, raw.method ?? route.method, exchange.path);
    checkPolicy(route, principal);
    if (isForOperators && principal && isAdmin(principal)) exchange.showsHostPaths = true;
    if (principal) exchange.share.countCaller(principal);
    // Swift counts its visitors itself, against the owner of the container.
    else if (route.api !== 'object') exchange.share.countAddress();
    await exchange.share.waitForTurn();
    if (needsRoom && !(principal && isAdmin(principal))) desk.frontend.requireRecordRoom?.();
    checkQuery?.(Object.fromEntries(query));
    const json = checkBody && (await readJson(raw, body, bytesMax));
    exchange.json = json;
    if (holder && staffRule?.keys) {
      principal = elevated(staffRule, holder, json);
      checkPolicy(route, principal);
    }
    checkBody?.(json ?? null);
    const stream = checkBody ? nothing() : body.read();
    const kept = pemBody ? withoutKeys(pemBody, json, refuseCertificate) : json;
    const request = new RouteRequest(exchange, origin, route, kept as BodyOf<R>, stream, principal);
    if (!isGated) return { answer: await handler(request), status: route.status };
    const isByAdmin = route.api !== 'object' && principal !== undefined && isAdmin(principal);
    return {
      answer: await throughGate(desk.frontend, isByAdmin, () => handler(request)),
      status: route.status,
    };
  };
};

/** What happens outside the APIs. */
export const rawWork =
  (handler: (request: RawRequest) => Promise<ApiAnswer>): Work =>
  async (exchange) => {
    const { raw, requestId, query, origin, signal, params } = exchange;
    const path = params['*'] ?? '';
    const method = raw.method ?? 'GET';
    const answer = await handler({ method, path, query, headers: raw.headers, requestId, origin, signal });
    return { answer, status: 200 };
  };
