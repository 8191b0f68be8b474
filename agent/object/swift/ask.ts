/** How a request becomes a caller and a path, and how its change gets into the journal. */

import { ShoalError } from '../../../proto/error.ts';
import { parseBoolean } from '../../base/boolean.ts';
import { type ApiRequest, actorOf } from '../../http/port.ts';
import type { Caller, Grant } from '../access/access-list.ts';
import { type Facts, factsOf, type Signature } from '../bucket-policy/facts.ts';
import type { Context } from '../context.ts';
import { headerText, type Metadata } from '../metadata.ts';
import { askerOf } from '../model/asker.ts';
import { accountOf, checkPath, type ObjectPath, parsePath } from '../name.ts';
import type { Reader } from '../use-case/readable.ts';
import { checkVersionId } from '../version/versions.ts';

export interface Asked {
  readonly path: ObjectPath;
  readonly caller: Caller;
}

/** A request that may carry more than its token: what a signed address allows. */
export interface Ask extends ApiRequest {
  readonly grant?: Grant;
}

/** The value of `If-Match` or `If-None-Match`, if it is a condition on the object that is written. */
const writeCondition = ({ method, query, headers }: Ask, name: string): string | undefined => {
  const value = name.startsWith('if-') ? headerText(headers, name) : undefined;
  if (method === 'COPY' || (method === 'PUT' && headers['x-copy-from']))
    return name === 'if-none-match' && value === '*' ? value : undefined;
  return method === 'PUT' && !query.has('extract-archive') && !query.has('version-id') ? value : undefined;
};

/** What a policy's conditions see. S3's own headers have no effect here, so they satisfy none: `inputs` has all that do. */
export const factsAbout =
  (request: Ask, inputs: Metadata = {}, place: Signature['place'] = request.grant ? 'query' : 'header') =>
  (project: string, nowMs: number): Facts => {
    const { principal, headers } = request;
    return factsOf({
      principal,
      signature: principal || place !== 'header' ? { place } : undefined,
      project,
      headers,
      input: (name) => inputs[name] ?? writeCondition(request, name),
      remoteAddress: request.remoteAddress,
      isSecure: request.isSecure,
      tlsVersion: request.tlsVersion,
      nowMs,
    });
  };

/** Throws PRECONDITION_FAILED or BAD_REQUEST on names that can't be, FORBIDDEN never: nobody was asked yet. */
export const asked = (request: Ask): Asked => ({
  path: checkPath(parsePath(request.params)),
  caller: {
    principal: request.principal,
    asker: askerOf(request),
    referrer: headerText(request.headers, 'referer'),
    grant: request.grant,
    judged: {},
    deletes: request.method === 'DELETE',
    expires:
      request.method !== 'DELETE' &&
      Boolean(request.headers['x-delete-at'] || request.headers['x-delete-after']),
    facts: factsAbout(request),
  },
});

/** A class, as the request's signal is made when someone asks for it (`http/exchange.ts`). */
class RequestReader implements Reader {
  readonly context: Context;
  readonly caller: Caller;
  private readonly request: Ask;

  constructor(context: Context, request: Ask, caller: Caller) {
    this.context = context;
    this.request = request;
    this.caller = caller;
  }

  get signal(): AbortSignal {
    return this.request.signal;
  }
}

export const readerOf = (context: Context, request: Ask, { caller } = asked(request)): Reader =>
  new RequestReader(context, request, caller);

/** `?version-id=`. Throws BAD_REQUEST. */
export const versionAsked = ({ query }: ApiRequest): string | undefined => {
  const id = query.get('version-id');
  return id === null ? undefined : checkVersionId(id);
};

/** Writes the change to the journal: who did what to which path. */
export const record = (
  { journal }: Context,
  request: Pick<ApiRequest, 'requestId' | 'principal'>,
  action: string,
  { project, container, object }: ObjectPath,
  detail?: Readonly<Record<string, unknown>>,
): void => {
  const { principal } = request;
  journal.append({
    requestId: request.requestId,
    actor: principal ? actorOf(principal) : null,
    action,
    target: [accountOf(project), container, object].filter((part) => part !== '').join('/'),
    outcome: 'done',
    ...(detail ? { detail } : {}),
  });
};

/** `limit`: what is no number is ignored, as Swift does. Throws PRECONDITION_FAILED beyond the maximum. */
export const readLimit = (query: URLSearchParams, max: number): number => {
  const text = query.get('limit') ?? '';
  if (!/^\d+$/.test(text)) return max;
  if (Number(text) > max) throw new ShoalError('PRECONDITION_FAILED', `Maximum limit is ${max}`);
  return Number(text);
};

/** A query's value, undefined when absent or empty. */
export const queryText = (query: URLSearchParams, name: string): string | undefined =>
  query.get(name) || undefined;

export const isTrue = (text: string | null | undefined): boolean => parseBoolean(text) === true;
