/** Where a request to Swift comes in: which of account, container and object it means, and who answers it. */
import { ShoalError } from '../../../proto/error.ts';
import { objectRoutes } from '../../../proto/rest/object.ts';
import { apiPrefix } from '../../../proto/rest/route.ts';
import { asTenantError } from '../../http/host-paths.ts';
import type { ApiAnswer, ApiRequest } from '../../http/port.ts';
import { isSuspended } from '../../identity/project-standing.ts';
import { isReseller, refusalOf } from '../access/access.ts';
import type { Context } from '../context.ts';
import { type ObjectPath, parsePath, projectOf } from '../name.ts';
import * as account from './account.ts';
import type { Ask } from './ask.ts';
import { bulkDelete } from './bulk-delete.ts';
import { bulkUpload } from './bulk-upload.ts';
import { callOf, type StorageCall } from './call.ts';
import { checkInputs } from './check-inputs.ts';
import * as container from './container.ts';
import { listObjects } from './container-listing.ts';
import { copyHere, copyObject } from './copy.ts';
import { corsHeaders, preflight } from './cors.ts';
import { swiftErrors } from './errors.ts';
import { isForm, postForm } from './form-post.ts';
import { infoOf } from './info.ts';
import { deleteLarge, putLarge } from './large-object.ts';
import * as object from './object.ts';
import { signIn } from './sign-in.ts';
import { servePage, siteOf } from './static-web.ts';
import { asTempUrlAnswer, checkTempUrl, isTempUrl, refuseTempUrl } from './temp-url.ts';
import { putObject, restoreVersion } from './upload.ts';

type Serve = (context: Context, request: Ask) => Promise<ApiAnswer>;
export type RouteName = keyof typeof objectRoutes;

const handlers: Readonly<Record<StorageCall, Serve>> = {
  listContainers: account.listContainers,
  headAccount: account.headAccount,
  updateAccount: account.updateAccount,
  createAccount: account.refuseAccountChange,
  deleteAccount: account.refuseAccountChange,
  listObjects,
  listVersions: listObjects,
  headContainer: container.headContainer,
  createContainer: container.createContainer,
  updateContainer: container.updateContainer,
  deleteContainer: container.deleteContainer,
  getObject: object.getObject,
  headObject: object.headObject,
  putObject,
  updateObject: object.updateObject,
  deleteObject: object.deleteObject,
  copyObject,
  copyHere,
  putManifest: putLarge,
  deleteManifest: deleteLarge,
  restoreVersion,
  extractArchive: bulkUpload,
  bulkDelete,
};
/** Answers about this host and no account. No plug-in of any site is let in. */
const aboutHost: { readonly [Name in RouteName]?: (context: Context) => ApiAnswer } = {
  showInfo: ({ rates, codes }) => ({ body: infoOf(rates.limits, codes()) }),
  askInfo: () => ({ headers: { Allow: 'GET, HEAD, OPTIONS' }, body: '' }),
  checkHealth: () => ({ headers: { 'Content-Type': 'text/plain; charset=UTF-8' }, body: 'OK' }),
  showCrossDomain: () => ({
    headers: { 'Content-Type': 'application/xml; charset=UTF-8' },
    body:
      '<?xml version="1.0"?>\n<!DOCTYPE cross-domain-policy SYSTEM ' +
      '"http://www.adobe.com/xml/dtds/cross-domain-policy.dtd" >\n<cross-domain-policy>\n</cross-domain-policy>',
  }),
};
type HandledName = RouteName & StorageCall;
const isHandled = (name: string): name is HandledName => Object.hasOwn(handlers, name);
const handledNames = Object.keys(objectRoutes).filter(isHandled);

/** How many parts a path has: account 1, container 2, object 3. */
const routeParts = new Map(handledNames.map((name) => [name, objectRoutes[name].path.split('/').length - 2]));
const partsOfPath = ({ container, object: name }: ObjectPath): number =>
  container === '' ? 1 : name === '' ? 2 : 3;

const serveCall = (context: Context, call: StorageCall, request: Ask): Promise<ApiAnswer> => {
  checkInputs(call, request);
  return handlers[call](context, request);
};

/** Its own route's status, whichever matched, and a length where there is no body: Swift says 0 there too. */
const answering =
  (name: HandledName): Serve =>
  async (context, request) => {
    const answer = await serveCall(context, callOf(name, request), request);
    const { status = objectRoutes[name].status, headers, body } = answer;
    return {
      body,
      status,
      headers: status === 204 ? { ...headers, 'Content-Length': '0' } : (headers ?? {}),
    };
  };

/**
 * Which of the three things a path names is only known once it is decoded: `/v1/AUTH_x/cont%2Fname` is an
 * object. The handler is found by the parts of the path and not by the route that happened to match.
 */
const handlerFor = (name: RouteName, request: ApiRequest): Serve => {
  const { method } = objectRoutes[name];
  // Whatever its path below the account.
  if (request.query.has('bulk-delete') && (method === 'POST' || method === 'DELETE'))
    return (context) => serveCall(context, 'bulkDelete', request);
  const parts = partsOfPath(parsePath(request.params));
  if (isHandled(name) && parts === routeParts.get(name)) return answering(name);
  const other = handledNames.find(
    (candidate) => objectRoutes[candidate].method === method && routeParts.get(candidate) === parts,
  );
  if (other) return answering(other);
  throw new ShoalError('METHOD_NOT_ALLOWED', `Cannot ${method} an account or a container`);
};

const unset = ({ signal, ...whole }: Ask): Ask => {
  const { principal: _principal, ...request } = whole;
  return { ...request, signal };
};

/** An account that cannot be is not found, but whoever has no token is asked for one first, as at any other. */
const checkAccount = ({ params, principal }: Ask): void => {
  try {
    projectOf(params.account ?? '');
  } catch (cause) {
    if (principal) throw cause;
    throw new ShoalError(
      'NOT_AUTHENTICATED',
      'This server could not verify that you are authorized to access it.',
      {
        cause,
      },
    );
  }
};

const serveSite = async (context: Context, name: RouteName, request: Ask): Promise<ApiAnswer> => {
  const site = await siteOf(context, request);
  if (site) return servePage(context, request, site);
  // A signed address is of an object, or of the pages of a site.
  if (request.grant && parsePath(request.params).object === '') return refuseTempUrl();
  return handlerFor(name, request)(context, request);
};

const serve = async (context: Context, name: RouteName, request: Ask): Promise<ApiAnswer> => {
  checkAccount(request);
  if (isForm(request)) return postForm(context, unset(request));
  if (isTempUrl(request)) {
    const path = parsePath(request.params);
    // The signature counts alone: what a token would allow besides is not what was signed.
    const grant = await checkTempUrl(context, request, path);
    const query = new URLSearchParams(request.query);
    // Not signed, so not asked for.
    query.delete('version-id');
    const signed: Ask = { ...unset(request), query, grant };
    return asTempUrlAnswer(request, path, await serveSite(context, name, signed));
  }
  return serveSite(context, name, request);
};

/** A page's script sees an answer only if it says that it may, errors included. */
const serveOrigin = async (context: Context, name: RouteName, request: Ask): Promise<ApiAnswer> => {
  try {
    const answer = await serve(context, name, request);
    return { ...answer, headers: { ...answer.headers, ...(await corsHeaders(context, request, answer)) } };
  } catch (thrown) {
    const error = asTenantError(thrown, request.params, request.headers);
    const cors = error.status >= 500 ? {} : await corsHeaders(context, request, {});
    if (Object.keys(cors).length === 0) throw thrown;
    const answer = swiftErrors(error, request);
    const own = answer.headers?.['WWW-Authenticate'];
    const keystone = `Keystone uri="${request.origin}${apiPrefix.identity}"`;
    const challenge = own === undefined ? {} : { 'WWW-Authenticate': [own, keystone].flat() };
    return { ...answer, headers: { ...answer.headers, ...cors, ...challenge } };
  }
};

/** Counts a request without a token against the account's project. Throws if that project is disabled or deleted. */
const admit = async ({ standingOf }: Context, { params, principal, share }: ApiRequest): Promise<void> => {
  const project = /^AUTH_([^/]+)/.exec(params.account ?? '')?.[1];
  const isOwn = principal?.scope.kind === 'project' && principal.scope.id === project;
  if (isOwn || isReseller(principal)) return;
  const standing = project === undefined ? 'none' : await standingOf(project);
  if (isSuspended(standing)) throw refusalOf(principal);
  // Anybody can make up names of accounts, and would get a share for each.
  if (project === undefined || standing === 'none') share.countAddress();
  else share.countVisitor(project);
  await share.waitForTurn();
};

export const door = async (context: Context, name: RouteName, request: ApiRequest): Promise<ApiAnswer> => {
  const about = aboutHost[name];
  if (about) return about(context);
  if (name === 'signIn') return signIn(context, request);
  await admit(context, request);
  if (request.method === 'OPTIONS') return preflight(context, request);
  return request.headers.origin === undefined
    ? serve(context, name, request)
    : serveOrigin(context, name, request);
};
