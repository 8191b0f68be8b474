/** Records in Neutron's JSON. Each attribute is a function, so the attribute names are known without a record. */

import type { Loose } from '../../../proto/client/port.ts';
import type { Shown } from '../../../proto/rest/network/answers.ts';
import type { ResourceKind } from '../../../proto/rest/network/bodies.ts';
import type { Members } from '../../membership/port.ts';
import { ports, rules } from '../model/collections.ts';
import { isGranted, trustedActions } from '../model/grants.ts';
import { portStatus } from '../model/port-kinds.ts';
import type { Caller } from '../port.ts';
import type {
  FloatingIpRecord,
  NetworkRecord,
  PortRecord,
  Resource,
  RouterRecord,
  RuleRecord,
  SecurityGroupRecord,
  SubnetPoolRecord,
  SubnetRecord,
} from '../records.ts';
import { physicalNetworkOf, segmentationId } from '../resources/segments.ts';
import type { Reader } from '../store/port.ts';
import { forwardingSummary } from './forwarding-view.ts';

export interface ViewContext {
  readonly reader: Reader;
  readonly caller: Caller;
  readonly members: Pick<Members, 'get'>;
}

export type Json = Record<string, unknown>;
type Attribute<R, Value = unknown> = (record: R, context: ViewContext) => Value | Promise<Value>;
export type View<R, Fields = Json> = { readonly [Name in keyof Fields]: Attribute<R, Fields[Name]> };
/** It has exactly the fields of the kind's schema. */
export type ViewOf<R, Kind extends ResourceKind> = View<R, Required<Loose<Shown<Kind>>>>;

export const render = async <R, Fields>(
  view: View<R, Fields>,
  record: R,
  context: ViewContext,
): Promise<Fields> => {
  const json: Json = {};
  for (const [name, attribute] of Object.entries<Attribute<R>>(view))
    json[name] = await attribute(record, context);
  return json as Fields;
};

const forAdmin =
  <R, Value>(attribute: (record: R, context: ViewContext) => Value): Attribute<R, Value | undefined> =>
  (record, context) =>
    context.caller.isAdmin ? attribute(record, context) : undefined;

const timestamp = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;
const fixedIpsOf = (port: PortRecord | undefined) =>
  (port?.fixedIps ?? []).map(({ subnetId, address }) => ({ subnet_id: subnetId, ip_address: address }));

const common = {
  id: ({ id }) => id,
  project_id: ({ projectId }) => projectId,
  tenant_id: ({ projectId }) => projectId,
  description: ({ description }) => description,
  tags: ({ tags }) => tags,
  revision_number: ({ revision }) => revision,
  created_at: ({ createdAtMs }) => timestamp(createdAtMs),
  updated_at: ({ updatedAtMs }) => timestamp(updatedAtMs),
} satisfies View<Resource>;
const named = { ...common, name: ({ name }) => name } satisfies View<Resource & { readonly name: string }>;
const onEveryHost = {
  ...named,
  admin_state_up: ({ adminStateUp }) => adminStateUp,
  status: () => 'ACTIVE',
  availability_zone_hints: () => [],
  availability_zones: () => [],
} satisfies View<NetworkRecord | RouterRecord>;

export const networkView: ViewOf<NetworkRecord, 'network'> = {
  ...onEveryHost,
  shared: (network, { reader, caller }) => isGranted(reader, caller.projectId, network, 'access_as_shared'),
  'router:external': ({ isExternal }) => isExternal,
  'shoal:trusted_access': (network, { reader, caller }) => trustedActions(reader, caller.projectId, network),
  'shoal:unmanaged': ({ isUnmanaged = false }) => isUnmanaged,
  is_default: ({ isDefault }) => isDefault,
  port_security_enabled: ({ portSecurity }) => portSecurity,
  mtu: ({ mtu }) => mtu,
  subnets: ({ subnetIds }) => subnetIds,
  'provider:network_type': forAdmin(({ segment }) => segment.type),
  'provider:physical_network': forAdmin(({ segment }) => physicalNetworkOf(segment)),
  'provider:segmentation_id': forAdmin(({ segment }) => segmentationId(segment)),
};

export const subnetView: Omit<ViewOf<SubnetRecord, 'subnet'>, 'shared'> = {
  ...named,
  network_id: ({ networkId }) => networkId,
  subnetpool_id: ({ subnetPoolId }) => subnetPoolId,
  ip_version: ({ ipVersion }) => ipVersion,
  cidr: ({ cidr }) => cidr,
  gateway_ip: ({ gatewayIp }) => gatewayIp,
  allocation_pools: ({ allocationPools }) => allocationPools,
  enable_dhcp: ({ enableDhcp }) => enableDhcp,
  dns_nameservers: ({ dnsNameservers }) => dnsNameservers,
  host_routes: ({ hostRoutes }) => hostRoutes,
  ipv6_address_mode: ({ ipv6AddressMode }) => ipv6AddressMode,
  ipv6_ra_mode: ({ ipv6RaMode }) => ipv6RaMode,
  service_types: () => [],
};

/** Neutron writes the prefix lengths as strings. */
export const subnetPoolView: ViewOf<SubnetPoolRecord, 'subnetpool'> = {
  ...named,
  ip_version: ({ ipVersion }) => ipVersion,
  prefixes: ({ prefixes }) => prefixes,
  min_prefixlen: ({ minPrefixLength }) => String(minPrefixLength),
  default_prefixlen: ({ defaultPrefixLength }) => String(defaultPrefixLength),
  max_prefixlen: ({ maxPrefixLength }) => String(maxPrefixLength),
  default_quota: ({ defaultQuota }) => defaultQuota,
  shared: ({ isShared }) => isShared,
  is_default: ({ isDefault }) => isDefault,
  address_scope_id: () => null,
};

export const portView: ViewOf<PortRecord, 'port'> = {
  ...named,
  network_id: ({ networkId }) => networkId,
  admin_state_up: ({ adminStateUp }) => adminStateUp,
  status: portStatus,
  mac_address: ({ macAddress }) => macAddress,
  fixed_ips: fixedIpsOf,
  device_id: ({ deviceId }) => deviceId,
  device_owner: ({ deviceOwner }) => deviceOwner,
  dns_name: ({ dnsName }) => dnsName,
  port_security_enabled: ({ portSecurity }) => portSecurity,
  security_groups: ({ securityGroupIds }) => securityGroupIds,
  allowed_address_pairs: ({ addressPairs }) =>
    addressPairs.map((pair) => ({
      ip_address: pair.givenCidr ?? pair.address,
      mac_address: pair.macAddress,
    })),
  extra_dhcp_opts: ({ dhcpOptions }) =>
    dhcpOptions.map(({ name, value, ipVersion }) => ({
      opt_name: name,
      opt_value: value,
      ip_version: ipVersion,
    })),
  'binding:vnic_type': () => 'normal',
  'binding:host_id': forAdmin(({ hostId, unknownHost = '' }, { members }) =>
    hostId ? (members.get(hostId)?.name ?? hostId) : unknownHost,
  ),
  'binding:vif_type': forAdmin(({ hostId, unknownHost }) => {
    if (hostId) return 'bridge';
    return unknownHost ? 'binding_failed' : 'unbound';
  }),
  'binding:vif_details': forAdmin(() => ({})),
  'binding:profile': forAdmin(({ profile = '{}' }) => JSON.parse(profile)),
};

export const routerView: ViewOf<RouterRecord, 'router'> = {
  ...onEveryHost,
  routes: ({ routes }) => routes,
  distributed: forAdmin(() => true),
  external_gateway_info: async ({ gateway }, { reader }) =>
    gateway && {
      network_id: gateway.networkId,
      enable_snat: gateway.enableSnat,
      external_fixed_ips: fixedIpsOf(await ports.get(reader, gateway.portId)),
    },
};

export const floatingIpView: ViewOf<FloatingIpRecord, 'floatingip'> = {
  ...common,
  floating_network_id: ({ networkId }) => networkId,
  floating_ip_address: ({ address }) => address,
  port_id: ({ association }) => association?.portId ?? null,
  fixed_ip_address: ({ association }) => association?.fixedAddress ?? null,
  router_id: ({ association, forwarding }) => (association ?? forwarding)?.routerId ?? null,
  status: ({ association, forwarding }) => (association || forwarding ? 'ACTIVE' : 'DOWN'),
  port_forwardings: ({ forwarding }) => forwarding?.rules.map(forwardingSummary) ?? [],
};

export const ruleView: ViewOf<RuleRecord, 'security_group_rule'> = {
  ...common,
  security_group_id: ({ groupId }) => groupId,
  direction: ({ direction }) => direction,
  ethertype: ({ ipVersion }) => `IPv${ipVersion}`,
  protocol: ({ protocolName }) => protocolName,
  port_range_min: ({ portMin }) => portMin,
  port_range_max: ({ portMax }) => portMax,
  remote_ip_prefix: ({ givenCidr, remoteCidr }) => givenCidr ?? remoteCidr,
  remote_group_id: ({ remoteGroupId }) => remoteGroupId,
  remote_address_group_id: () => null,
};

export const securityGroupView: ViewOf<SecurityGroupRecord, 'security_group'> = {
  ...named,
  stateful: () => true,
  shared: () => false,
  security_group_rules: async ({ id }, context) =>
    Promise.all(
      (await rules.find(context.reader, 'group', id)).map((rule) => render(ruleView, rule, context)),
    ),
};
