/** Records in Neutron's JSON. Each attribute is a function, so the attribute names are known without a record. */
import type { Members } from '../../membership/port.ts';
import { ports, rules } from '../model/collections.ts';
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

export interface ViewContext {
  readonly reader: Reader;
  readonly caller: Caller;
  readonly members: Pick<Members, 'get'>;
}

export type Json = Record<string, unknown>;
type Attribute<R> = (record: R, context: ViewContext) => unknown;
export type View<R> = Readonly<Record<string, Attribute<R>>>;

export const render = async <R>(view: View<R>, record: R, context: ViewContext): Promise<Json> => {
  const json: Json = {};
  for (const [name, attribute] of Object.entries(view)) json[name] = await attribute(record, context);
  return json;
};

const forAdmin =
  <R>(attribute: Attribute<R>): Attribute<R> =>
  (record, context) =>
    context.caller.isAdmin ? attribute(record, context) : undefined;

const timestamp = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;
const fixedIpsOf = (port: PortRecord | undefined): Json[] =>
  (port?.fixedIps ?? []).map(({ subnetId, address }) => ({ subnet_id: subnetId, ip_address: address }));

const common: View<Resource> = {
  id: ({ id }) => id,
  project_id: ({ projectId }) => projectId,
  tenant_id: ({ projectId }) => projectId,
  description: ({ description }) => description,
  tags: ({ tags }) => tags,
  revision_number: ({ revision }) => revision,
  created_at: ({ createdAtMs }) => timestamp(createdAtMs),
  updated_at: ({ updatedAtMs }) => timestamp(updatedAtMs),
};
const named: View<Resource & { readonly name: string }> = { ...common, name: ({ name }) => name };
const onEveryHost: View<NetworkRecord | RouterRecord> = {
  ...named,
  admin_state_up: ({ adminStateUp }) => adminStateUp,
  status: () => 'ACTIVE',
  availability_zone_hints: () => [],
  availability_zones: () => [],
};

export const networkView: View<NetworkRecord> = {
  ...onEveryHost,
  shared: ({ isShared }) => isShared,
  'router:external': ({ isExternal }) => isExternal,
  is_default: ({ isDefault }) => isDefault,
  port_security_enabled: ({ portSecurity }) => portSecurity,
  mtu: ({ mtu }) => mtu,
  subnets: ({ subnetIds }) => subnetIds,
  'provider:network_type': forAdmin(({ segment }) => segment.type),
  'provider:physical_network': forAdmin(({ segment }) => physicalNetworkOf(segment)),
  'provider:segmentation_id': forAdmin(({ segment }) => segmentationId(segment)),
};

export const subnetView: View<SubnetRecord> = {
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
export const subnetPoolView: View<SubnetPoolRecord> = {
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

export const portView: View<PortRecord> = {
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

export const routerView: View<RouterRecord> = {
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

export const floatingIpView: View<FloatingIpRecord> = {
  ...common,
  floating_network_id: ({ networkId }) => networkId,
  floating_ip_address: ({ address }) => address,
  port_id: ({ association }) => association?.portId ?? null,
  fixed_ip_address: ({ association }) => association?.fixedAddress ?? null,
  router_id: ({ association }) => association?.routerId ?? null,
  status: ({ association }) => (association ? 'ACTIVE' : 'DOWN'),
};

export const ruleView: View<RuleRecord> = {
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

export const securityGroupView: View<SecurityGroupRecord> = {
  ...named,
  stateful: () => true,
  shared: () => false,
  security_group_rules: async ({ id }, context) =>
    Promise.all(
      (await rules.find(context.reader, 'group', id)).map((rule) => render(ruleView, rule, context)),
    ),
};
