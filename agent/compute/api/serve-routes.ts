/** Registers Compute's routes, and does what all of them share: microversions, the URL forms and Nova's errors. */
import { Type } from 'typebox';
import { ShoalError } from '../../../proto/error.ts';
import type { ComputeRoute } from '../../../proto/rest/compute/schema.ts';
import { isServedAt } from '../../../proto/rest/compute/versions.ts';
import { computeRoutes } from '../../../proto/rest/compute.ts';
import type { Route } from '../../../proto/rest/route.ts';
import type { ApiAnswer, ApiRequest, ApiServer, ErrorShape, Handler } from '../../http/port.ts';
import { novaShape } from '../../http/shape.ts';
import { asNovaError } from '../server/server-ports.ts';
import type { Context, Serve } from './context.ts';
import { handlers } from './handlers.ts';
import { checkBody, type Microversion, microversionHeaders, readMicroversion } from './microversion.ts';

/** Nova also serves every call under /v2, and with the project's id after the version. */
const pathsOf = (path: string): string[] => {
  if (!path.startsWith('/v2.1')) return [path];
  const rest = path.slice('/v2.1'.length);
  const prefixes = rest === '' ? ['/v2.1', '/v2'] : ['/v2.1', '/v2', '/v2.1/:urlProject', '/v2/:urlProject'];
  // Older clients use this other name for `servers` when a server boots from a volume.
  const aliases = /^\/servers(\/[^/]+(\/action)?)?$/.test(rest)
    ? [rest.replace('servers', 'os-volumes_boot')]
    : [];
  return prefixes.flatMap((prefix) => [rest, ...aliases].map((name) => `${prefix}${name}`));
};

const checkUrlProject = ({ params: { urlProject }, principal, path }: ApiRequest): void => {
  const own = principal?.scope.kind === 'project' ? principal.scope.id : undefined;
  if (urlProject === undefined || urlProject === own) return;
  if (!/^[0-9a-f-]+$/.test(urlProject)) throw new ShoalError('NOT_FOUND', `There is no such path: ${path}`);
  throw new ShoalError(
    'BAD_REQUEST',
    `Malformed request URL: it names the project ${urlProject}, but the token is for ${own ?? 'no project'}`,
  );
};

const withHeaders = (
  answer: ApiAnswer,
  { requestId }: Pick<ApiRequest, 'requestId'>,
  { text }: Microversion,
): ApiAnswer => ({
  ...answer,
  headers: { ...microversionHeaders(text), 'X-Compute-Request-Id': requestId, ...answer.headers },
});

const handlerOf =
  (context: Context, route: ComputeRoute, serve: Serve): Handler<Route> =>
  async (request) => {
    const version = readMicroversion(request.headers);
    try {
      if (!isServedAt(route, version.minor))
        throw new ShoalError('NOT_FOUND', `This call does not exist in API version ${version.text}`);
      checkUrlProject(request);
      if (route.body) checkBody(route.body, request.body ?? null, version);
      return withHeaders(await serve(context, request, version), request, version);
    } catch (thrown) {
      throw asNovaError(thrown);
    }
  };

/** An error names the microversion too, unless the request's own is what is wrong. */
const errorShape: ErrorShape = (error, request) => {
  const answer = novaShape(error, request);
  try {
    return withHeaders(answer, request, readMicroversion(request.headers ?? {}));
  } catch {
    return answer;
  }
};

/** The schema of a body depends on the microversion, so the HTTP layer only parses it. */
const anyJson = Type.Unknown();

export const serveRoutes = (http: ApiServer, context: Context): void => {
  http.shapeErrors('compute', errorShape);
  for (const name of Object.keys(computeRoutes) as (keyof typeof computeRoutes)[]) {
    const route: ComputeRoute = computeRoutes[name];
    const handler = handlerOf(context, route, handlers[name] as Serve);
    for (const path of pathsOf(route.path))
      http.serve<Route>({ ...route, path, ...(route.body && { body: anyJson }) }, handler);
  }
};
