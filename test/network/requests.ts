/** Shorthands for the requests to `startNetworkApi`. A refusal reads `STATUS TYPE MESSAGE`, with `ID` for each UUID. */
import { collectionPath } from '../../proto/rest/network.ts';
import { startNetworkApi } from './serve.ts';

export const ok = /^20\d$/;
export const absent = '00000000-0000-4000-8000-000000000000';
export const callerOf = (projectId, isAdmin = false) => ({ projectId, isAdmin });
export const idsOf = (resources) => resources.map(({ id }) => id);
export const ipsOf = (port) => port.fixed_ips.map(({ ip_address }) => ip_address);
export const at = (...addresses) => ({ fixed_ips: addresses.map((ip_address) => ({ ip_address })) });
export const withoutIds = (text) => text.replaceAll(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, 'ID');
export const slaac = { ipv6_address_mode: 'slaac', ipv6_ra_mode: 'slaac' };
export const provider = (type, physicalNetwork?, id?) => ({
  'provider:network_type': type,
  'provider:physical_network': physicalNetwork,
  'provider:segmentation_id': id,
});

const pathOf = (kind) =>
  /^(loadbalancer|listener|pool|healthmonitor)/.test(kind) ? `/lbaas/${kind}s` : collectionPath(kind);

export const startRequests = async (t) => {
  const api = await startNetworkApi(t);
  const { store, topology, ports } = api.service;
  // Each transaction is a second after the last, so that lists have one order.
  const { transact } = store;
  let nowMs = api.runtime.clock.wallMs();
  store.transact = (queue, work) => {
    nowMs += 1_000;
    return transact(queue, (tx) => work(Object.defineProperty(tx, 'nowMs', { value: nowMs })));
  };

  const call = (method, path, body?, token?) =>
    api.call(method, path.startsWith('/lbaas') ? `/../../load-balancer/v2${path}` : path, body, token);
  const is = async (request, expected = ok, label?) => {
    const { status, body } = await request;
    const words = [status, body?.NeutronError?.type, body?.NeutronError?.message, body?.faultstring];
    t.regex(withoutIds(words.filter(Boolean).join(' ')), expected, label);
    return body && Object.values(body)[0];
  };
  /** By id. A member's kind is `pools/ID/member`. */
  const kinds = new Map();
  const known = (kind, id) => kinds.set(id, kind) && { id };
  const urlOf = ({ id }) => `${pathOf(kinds.get(id))}/${id}`;
  const wrap = (kind, fields) => ({ [kind.split('/').at(-1)]: fields });
  const post = (kind, fields = {}, token?) => call('POST', pathOf(kind), wrap(kind, fields), token);
  const put = (resource, fields, token?) =>
    call('PUT', urlOf(resource), wrap(kinds.get(resource.id), fields), token);
  const get = (path, token?) => is(call('GET', path, undefined, token));
  const create = async (kind, fields?, token?) => {
    const made = await is(post(kind, fields, token));
    known(kind, made.id);
    return made;
  };
  /** A network with one subnet. */
  const lan = async (cidr = '10.0.0.0/24', fields = {}, token?) => {
    const network = await create('network', fields, token);
    const addSubnet = (cidr, more?) => create('subnet', { network_id: network.id, cidr, ...more }, token);
    const addPort = (more?, as = token) => create('port', { network_id: network.id, ...more }, as);
    return { ...network, subnet: await addSubnet(cidr), addSubnet, addPort };
  };
  const link = (router, body, token?) => call('PUT', `${urlOf(router)}/add_router_interface`, body, token);
  return {
    ...api,
    store,
    topology,
    call,
    is,
    known,
    post,
    put,
    get,
    create,
    lan,
    link,
    unlink: (router, body) => call('PUT', `${urlOf(router)}/remove_router_interface`, body),
    show: (resource, token?) => get(urlOf(resource), token),
    change: (resource, fields, token?) => is(put(resource, fields, token)),
    remove: (resource, token?) => call('DELETE', urlOf(resource), undefined, token),
    outside: (cidr = '192.0.2.0/24', fields = {}) =>
      lan(cidr, { 'router:external': true, ...fields }, 'admin'),
    async route(external, subnets, token?) {
      const router = await create(
        'router',
        external ? { external_gateway_info: { network_id: external.id } } : {},
        token,
      );
      for (const { id } of subnets) await is(link(router, { subnet_id: id }, token));
      return router;
    },
    /** A case is the fields, the expected answer and the token. */
    async posts(kind, base, cases) {
      for (const [fields, expected, token] of cases)
        await is(post(kind, { ...base, ...fields }, token), expected, JSON.stringify(fields));
    },
    async puts(resource, cases) {
      for (const [fields, expected, token] of cases)
        await is(put(resource, fields, token), expected, JSON.stringify(fields));
    },
    async rejects(promise, expected) {
      const { details, message } = await t.throwsAsync(promise);
      t.regex(withoutIds(`${details?.type} ${message}`), expected);
    },
    publish: (hostId, fields = {}) =>
      topology.publishHost({
        hostId,
        tunnel: { address: '198.51.100.1', port: 4789 },
        physicalNetworks: ['wire'],
        ...fields,
      }),
    /** Gives a server a port, as Compute does. */
    async plug(request, binding = {}, projectId = 'a') {
      const [nic] = await ports.plan(callerOf(projectId), [request], []);
      known('port', nic.portId);
      return ports.attach(callerOf(projectId), nic, {
        deviceId: 'vm',
        zone: 'z',
        hostId: 'h1',
        dnsName: 'web',
        ...binding,
      });
    },
  };
};
