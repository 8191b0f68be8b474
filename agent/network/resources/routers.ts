import {
  type CreateBody,
  type GatewayBody,
  routerRoutesMax,
  type UpdateBody,
} from '../../../proto/rest/network/bodies.ts';
import type { StaticRoute } from '../../fabric/spec/topology.ts';
import type { Formats } from '../../membership/formats.ts';
import { claimRequestedIps, newAddressesIn } from '../address/fixed-ips.ts';
import { parseRoutes } from '../address/routes.ts';
import { badRequest, conflict, invalidInput } from '../errors.ts';
import { differs, getExternalNetwork, requireAdminFor } from '../model/access.ts';
import { withChanges } from '../model/collection.ts';
import { ports, routers } from '../model/collections.ts';
import { admitResource } from '../model/new-resource.ts';
import { deviceOwners, isInterfacePort } from '../model/port-kinds.ts';
import type { Caller } from '../port.ts';
import type { RouterRecord } from '../records.ts';
import type { Transaction } from '../store/port.ts';
import { insertServicePort, removePort } from './port-records.ts';
import { checkRouter, findUnreachableRoute } from './router-checks.ts';

/** A route with all its next hops is one command for `ip`, which takes a limited number of words. */
const nextHopsMax = 30;

/** An agent before format level 8 refuses even to remove a route from a router that has more. */
const oldRoutesMax = 30;

export const checkRoutesFormat = (formats: Pick<Formats, 'require'>, router: RouterRecord): RouterRecord => {
  if (router.routes.length > oldRoutesMax)
    formats.require('manyRoutes', `give a router more than ${oldRoutesMax} routes`);
  return router;
};

const checkNextHops = (routes: readonly StaticRoute[]): readonly StaticRoute[] => {
  for (const [destination, same] of Map.groupBy(routes, (route) => route.destination))
    if (same.length > nextHopsMax)
      throw badRequest('RoutesExhausted', `A router has at most ${nextHopsMax} routes to ${destination}.`);
  return routes;
};

const changeGateway = async (
  tx: Transaction,
  caller: Caller,
  router: RouterRecord,
  body: GatewayBody,
): Promise<RouterRecord['gateway']> => {
  const old = router.gateway && (await ports.require(tx, router.gateway.portId));
  const kept = old?.networkId === body.network_id ? old : null;
  if (old && !kept) await removePort(tx, old);
  if (Object.keys(body).length === 0) return null;
  if (!body.network_id) throw invalidInput('external_gateway_info needs a network_id');

  const { id: networkId } = await getExternalNetwork(tx, caller, body.network_id);
  const hadSnat = !kept || router.gateway?.enableSnat === true;
  const requests = body.external_fixed_ips?.length ? body.external_fixed_ips : undefined;
  requireAdminFor(caller, {
    enable_snat: differs(body.enable_snat, hadSnat),
    external_fixed_ips:
      requests &&
      (requests.length > (kept?.fixedIps.length ?? 1) ||
        newAddressesIn(requests, kept?.fixedIps ?? []).length > 0),
  });
  if (kept && requests) ports.update(tx, kept, { fixedIps: await claimRequestedIps(tx, kept, requests) });
  const fields = { networkId, deviceId: router.id, deviceOwner: deviceOwners.routerGateway };
  const port = kept ?? (await insertServicePort(tx, fields, requests));
  return { networkId, portId: port.id, enableSnat: body.enable_snat ?? hadSnat };
};

const applyBody = async (
  tx: Transaction,
  caller: Caller,
  current: RouterRecord,
  body: UpdateBody<'router'>,
): Promise<RouterRecord> => {
  requireAdminFor(caller, { distributed: body.distributed !== undefined });
  if (body.distributed === false) throw invalidInput('every router is distributed');
  const { external_gateway_info: gateway, routes } = body;
  return withChanges(current, {
    name: body.name,
    description: body.description,
    adminStateUp: body.admin_state_up,
    routes: routes === undefined ? undefined : checkNextHops(parseRoutes(routes)),
    gateway: gateway === undefined ? undefined : await changeGateway(tx, caller, current, gateway ?? {}),
  });
};

export const createRouter = async (
  tx: Transaction,
  caller: Caller,
  body: CreateBody<'router'>,
): Promise<RouterRecord> => {
  const resource = await admitResource(tx, caller, 'router', body);
  const defaults: RouterRecord = { ...resource, name: '', adminStateUp: true, routes: [], gateway: null };
  return routers.insert(tx, await applyBody(tx, caller, defaults, body));
};

const checkReachable = async (tx: Transaction, router: RouterRecord): Promise<void> => {
  const route = await findUnreachableRoute(tx, router);
  if (route)
    throw badRequest(
      'InvalidRoutes',
      `The next hop ${route.nexthop} must be another address on one of the router's subnets.`,
    );
};

export const updateRouter = async (
  tx: Transaction,
  caller: Caller,
  current: RouterRecord,
  body: UpdateBody<'router'>,
): Promise<RouterRecord> => {
  const router = routers.update(tx, current, await applyBody(tx, caller, current, body));
  if (body.routes) await checkReachable(tx, router);
  if (body.external_gateway_info !== undefined) await checkRouter(tx, router.id);
  return router;
};

/** Adding a route that exists, or removing one that does not, is no error. */
export const changeRoutes = async (
  tx: Transaction,
  router: RouterRecord,
  action: 'add' | 'remove',
  given: readonly StaticRoute[],
): Promise<RouterRecord> => {
  const named = parseRoutes(given);
  const keyOf = ({ destination, nexthop }: StaticRoute): string => `${destination} ${nexthop}`;
  const keys = new Set(named.map(keyOf));
  const others = router.routes.filter((route) => !keys.has(keyOf(route)));
  const routes = action === 'add' ? [...others, ...named] : others;
  if (routes.length > routerRoutesMax)
    throw badRequest('RoutesExhausted', `A router has at most ${routerRoutesMax} routes.`);
  // Only the new ones: parsing a thousand again would cost more than the rest of the change.
  if (action === 'add') await checkReachable(tx, { ...router, routes: named });
  return routers.update(tx, router, { routes: checkNextHops(routes) });
};

export const deleteRouter = async (tx: Transaction, router: RouterRecord): Promise<void> => {
  const attached = await ports.find(tx, 'router', router.id);
  if (attached.some(isInterfacePort))
    throw conflict('RouterInUse', `Router ${router.id} still has ports. Remove its interfaces first.`);
  for (const port of attached) await removePort(tx, port);
  await routers.delete(tx, router);
};
