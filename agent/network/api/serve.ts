/** Network v2.0 (OpenStack Neutron). */

import { collectionPath, networkRoutes as routes } from '../../../proto/rest/network.ts';
import { apiPrefix } from '../../../proto/rest/route.ts';
import { frame } from '../../http/frame.ts';
import type { ApiServer } from '../../http/port.ts';
import { notFound } from '../errors.ts';
import type { ApiParts, Serve } from './context.ts';
import { serveForwardings } from './serve-forwardings.ts';
import { serveIpAvailability } from './serve-ip-availability.ts';
import { serveProjects } from './serve-projects.ts';
import { serveRbacPolicies } from './serve-rbac-policies.ts';
import { serveResources } from './serve-resources.ts';

/** Clients decide by these aliases which calls and attributes to use. */
const extensions = Object.entries({
  'allowed-address-pairs': 'Allowed address pairs',
  'auto-allocated-topology': 'Auto-allocated topology',
  binding: 'Port binding',
  'default-subnetpools': 'Default subnet pools',
  'empty-string-filtering': 'Filtering by empty values',
  'expose-port-forwarding-in-fip': 'Port forwardings in floating IPs',
  'ext-gw-mode': 'Gateways without SNAT',
  'external-net': 'External networks',
  extra_dhcp_opt: 'Extra DHCP options',
  extraroute: 'Extra routes',
  'extraroute-atomic': 'Adding and removing extra routes',
  'filter-validation': 'Validation of filters',
  'floating-ip-port-forwarding': 'Port forwarding',
  'floating-ip-port-forwarding-description': 'Descriptions of port forwardings',
  'floating-ip-port-forwarding-detail': 'Ids of port forwardings in floating IPs',
  'floating-ip-port-forwarding-port-ranges': 'Forwarding of port ranges',
  'ip-substring-filtering': 'Filtering ports by a part of an address',
  'net-mtu': 'Network MTU',
  'net-mtu-writable': 'Setting the network MTU',
  'network-ip-availability': 'IP availability',
  pagination: 'Paging',
  'port-security': 'Port security',
  'port-security-groups-filtering': 'Filtering ports by security group',
  'project-id': 'The project_id attribute',
  provider: 'Provider networks',
  quota_details: 'Quota usage',
  quotas: 'Quotas',
  'rbac-policies': 'RBAC policies for networks',
  'revision-if-match': 'Conditional changes',
  router: 'Routers and floating IPs',
  'security-group': 'Security groups',
  sorting: 'Sorting',
  'standard-attr-description': 'Descriptions',
  'standard-attr-revisions': 'Revision numbers',
  'standard-attr-tag': 'Tags',
  'standard-attr-timestamp': 'Timestamps',
  subnet_allocation: 'Subnet pools',
}).map(([alias, name]) => ({ alias, name, description: name, updated: '2026-12-25T00:00:00Z', links: [] }));

const coreKinds = ['network', 'subnet', 'port', 'subnetpool'];

const selfLinks = (origin: string, path: string) => [
  { rel: 'self', href: `${origin}${apiPrefix.network}/v2.0${path}` },
];

export const serveNetworkApi = (parts: ApiParts & { readonly http: ApiServer }): void => {
  const { http, journal, store, members, formats } = parts;
  const api = frame(http, journal);
  const serve: Serve = (route, handler) =>
    api.serve(route, (call) => handler({ ...call, store, members, formats, id: call.params.id ?? '' }));
  serve(routes.listVersions, async ({ origin }) => ({
    body: { versions: [{ id: 'v2.0', status: 'CURRENT', links: selfLinks(origin, '/') }] },
  }));
  serve(routes.showVersion, async ({ origin }) => ({
    body: {
      resources: coreKinds.map((name) => ({
        name,
        collection: `${name}s`,
        links: selfLinks(origin, collectionPath(name)),
      })),
    },
  }));
  // Neutron's agents are the processes that networks and routers are scheduled to. Here there are none.
  serve(routes.listAgents, async () => ({ body: { agents: [] } }));
  serve(routes.listExtensions, async () => ({ body: { extensions } }));
  serve(routes.showExtension, async ({ id }) => {
    const extension = extensions.find(({ alias }) => alias === id);
    if (!extension) throw notFound('ExtensionNotFound', `Extension ${id} is not supported.`);
    return { body: { extension } };
  });
  serveResources(serve, parts);
  serveForwardings(serve);
  serveProjects(serve);
  serveRbacPolicies(serve);
  serveIpAvailability(serve);
};
