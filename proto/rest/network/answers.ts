/** Each kind of Network resource as answers show it. With `fields=` in the query, they have only those fields. */

import { type Static, type TSchema, Type } from 'typebox';
import {
  AnyObject,
  Bool,
  each,
  Int,
  IntOrNull,
  ListOf,
  Null,
  Nullable,
  optional,
  Str,
  StrOrNull,
  Strs,
} from '../answer.ts';
import { ForwardingSummary } from './port-forwarding.ts';
import { rbacActions } from './rbac.ts';

const common = {
  ...each(Str, 'id', 'project_id', 'tenant_id', 'description', 'created_at', 'updated_at'),
  tags: Strs,
  revision_number: Int,
};
const named = { ...common, name: Str };
const switchable = { ...named, admin_state_up: Bool, status: Str };
const zones = each(Strs, 'availability_zone_hints', 'availability_zones');
const FixedIps = ListOf(each(Str, 'subnet_id', 'ip_address'));
const StaticRoutes = ListOf(each(Str, 'destination', 'nexthop'));

const Rule = Type.Object({
  ...common,
  ...each(Str, 'security_group_id', 'ethertype'),
  direction: Type.Enum(['ingress', 'egress']),
  ...each(StrOrNull, 'protocol', 'remote_ip_prefix', 'remote_group_id'),
  ...each(IntOrNull, 'port_range_min', 'port_range_max'),
  remote_address_group_id: Null,
});

/** The optional fields are for admins. */
export const resources = {
  network: Type.Object({
    ...switchable,
    ...zones,
    ...each(Bool, 'shared', 'router:external', 'is_default', 'port_security_enabled'),
    mtu: Int,
    subnets: Strs,
    /** The access that the project has as the owner or from an admin. Agents before 0.8.0 leave it out. */
    'shoal:trusted_access': Type.Optional(Type.Array(Type.Enum(rbacActions))),
    /** Its own DHCP server or the guests choose the addresses. Agents before 0.12.0 leave it out. */
    'shoal:unmanaged': Type.Optional(Bool),
    ...optional({
      'provider:network_type': Str,
      'provider:physical_network': StrOrNull,
      'provider:segmentation_id': IntOrNull,
    }),
  }),
  subnet: Type.Object({
    ...named,
    ...each(Str, 'network_id', 'cidr'),
    ...each(StrOrNull, 'subnetpool_id', 'gateway_ip', 'ipv6_address_mode', 'ipv6_ra_mode'),
    ...each(Strs, 'dns_nameservers', 'service_types'),
    ip_version: Int,
    enable_dhcp: Bool,
    allocation_pools: ListOf(each(Str, 'start', 'end')),
    host_routes: StaticRoutes,
    /** Only in a list that is filtered by it. */
    shared: Type.Optional(Bool),
  }),
  subnetpool: Type.Object({
    ...named,
    ...each(Str, 'min_prefixlen', 'default_prefixlen', 'max_prefixlen'),
    ...each(Bool, 'shared', 'is_default'),
    ip_version: Int,
    prefixes: Strs,
    default_quota: IntOrNull,
    address_scope_id: Null,
  }),
  port: Type.Object({
    ...switchable,
    ...each(Str, 'network_id', 'mac_address', 'device_id', 'device_owner', 'dns_name', 'binding:vnic_type'),
    fixed_ips: FixedIps,
    port_security_enabled: Bool,
    security_groups: Strs,
    allowed_address_pairs: ListOf(each(Str, 'ip_address', 'mac_address')),
    extra_dhcp_opts: ListOf({ ...each(Str, 'opt_name', 'opt_value'), ip_version: Int }),
    ...optional({
      ...each(Str, 'binding:host_id', 'binding:vif_type'),
      ...each(AnyObject, 'binding:vif_details', 'binding:profile'),
    }),
  }),
  router: Type.Object({
    ...switchable,
    ...zones,
    routes: StaticRoutes,
    external_gateway_info: Nullable(
      Type.Object({ network_id: Str, enable_snat: Bool, external_fixed_ips: FixedIps }),
    ),
    distributed: Type.Optional(Bool),
  }),
  floatingip: Type.Object({
    ...common,
    ...each(Str, 'floating_network_id', 'floating_ip_address', 'status'),
    ...each(StrOrNull, 'port_id', 'fixed_ip_address', 'router_id'),
    port_forwardings: Type.Array(ForwardingSummary),
  }),
  security_group: Type.Object({
    ...named,
    ...each(Bool, 'stateful', 'shared'),
    security_group_rules: Type.Array(Rule),
  }),
  security_group_rule: Rule,
};

export type Shown<Kind extends keyof typeof resources> = Static<(typeof resources)[Kind]>;
export type Network = Shown<'network'>;
export type Subnet = Shown<'subnet'>;
export type Port = Shown<'port'>;
export type Router = Shown<'router'>;
export type FloatingIp = Shown<'floatingip'>;
export type SecurityGroup = Shown<'security_group'>;
export type Rule = Shown<'security_group_rule'>;

export const InterfaceChange = Type.Object({
  ...each(Str, 'id', 'project_id', 'tenant_id', 'port_id', 'network_id', 'subnet_id'),
  subnet_ids: Strs,
});

export const quotasOf = <S extends TSchema>(value: S) => ({
  ...each(value, 'network', 'subnet', 'subnetpool', 'port', 'router', 'floatingip'),
  ...each(value, 'security_group', 'security_group_rule', 'rbac_policy'),
});

const addressCounts = each(Int, 'total_ips', 'used_ips');
export const IpAvailability = Type.Object({
  ...each(Str, 'network_id', 'network_name', 'project_id', 'tenant_id'),
  ...addressCounts,
  subnet_ip_availability: ListOf({
    ...each(Str, 'subnet_id', 'subnet_name', 'cidr'),
    ip_version: Int,
    ...addressCounts,
  }),
});

export const Topology = Type.Object({
  ...each(Str, 'id', 'project_id', 'tenant_id'),
  'dry-run': Type.Optional(Str),
});
