/** Load balancers and their parts as the API shows them. Unsupported features are always null, false or empty. */
import { type Static, Type } from 'typebox';
import {
  Bool,
  Dictionary,
  EmptyList,
  each,
  Int,
  IntOrNull,
  ListOf,
  Null,
  Nullable,
  Num,
  Str,
  StrOrNull,
  Strs,
} from '../answer.ts';
import { type BalancerKind, quotaNames } from './bodies.ts';

const Ids = ListOf({ id: Str });
const status = each(Str, 'id', 'name', 'provisioning_status', 'operating_status');
const common = {
  ...status,
  ...each(Str, 'project_id', 'tenant_id', 'created_at', 'updated_at'),
  admin_state_up: Bool,
  tags: Strs,
};
const noTls = each(Null, 'tls_ciphers', 'tls_versions', 'alpn_protocols');

export const resources = {
  loadbalancer: Type.Object({
    ...common,
    ...each(Str, 'description', 'provider', 'vip_address', 'vip_port_id', 'vip_subnet_id', 'vip_network_id'),
    ...each(Ids, 'listeners', 'pools'),
    ...each(Null, 'flavor_id', 'availability_zone', 'vip_qos_policy_id'),
    additional_vips: EmptyList,
  }),
  listener: Type.Object({
    ...common,
    ...noTls,
    ...each(Str, 'description', 'protocol', 'client_authentication'),
    ...each(Int, 'protocol_port', 'connection_limit'),
    ...each(
      Int,
      'timeout_client_data',
      'timeout_member_connect',
      'timeout_member_data',
      'timeout_tcp_inspect',
    ),
    ...each(Null, 'default_tls_container_ref', 'client_ca_tls_container_ref', 'client_crl_container_ref'),
    ...each(EmptyList, 'sni_container_refs', 'l7policies'),
    loadbalancers: Ids,
    default_pool_id: StrOrNull,
    insert_headers: Dictionary,
    allowed_cidrs: Nullable(Strs),
  }),
  pool: Type.Object({
    ...common,
    ...noTls,
    ...each(Str, 'description', 'protocol', 'lb_algorithm'),
    ...each(Ids, 'loadbalancers', 'listeners', 'members'),
    ...each(Null, 'tls_container_ref', 'ca_tls_container_ref', 'crl_container_ref'),
    tls_enabled: Bool,
    healthmonitor_id: StrOrNull,
    session_persistence: Nullable(
      Type.Object({
        type: Str,
        ...each(StrOrNull, 'cookie_name', 'persistence_granularity'),
        persistence_timeout: IntOrNull,
      }),
    ),
  }),
  member: Type.Object({
    ...common,
    ...each(Int, 'protocol_port', 'weight'),
    ...each(StrOrNull, 'subnet_id', 'monitor_address'),
    address: Str,
    backup: Bool,
    monitor_port: IntOrNull,
  }),
  healthmonitor: Type.Object({
    ...common,
    ...each(Int, 'delay', 'timeout', 'max_retries', 'max_retries_down'),
    ...each(StrOrNull, 'http_method', 'url_path', 'expected_codes', 'domain_name'),
    type: Str,
    http_version: Nullable(Num),
    pools: Ids,
  }),
};

export type Shown<Kind extends BalancerKind> = Static<(typeof resources)[Kind]>;

/** The answer to a creation holds the whole tree. */
export const BalancerTree = Type.Object({
  ...resources.loadbalancer.properties,
  listeners: Type.Array(resources.listener),
  pools: ListOf({
    ...resources.pool.properties,
    members: Type.Array(resources.member),
    healthmonitor: Nullable(resources.healthmonitor),
  }),
});

export const StatusTree = Type.Object({
  ...status,
  listeners: ListOf({
    ...status,
    pools: ListOf({
      ...status,
      health_monitor: Type.Optional(Type.Object({ ...status, type: Str })),
      members: ListOf({ ...status, address: Str, protocol_port: Int }),
    }),
  }),
});

export const Statistics = Type.Object(
  each(Int, 'active_connections', 'total_connections', 'bytes_in', 'bytes_out', 'request_errors'),
);

export const quotas = each(Int, ...quotaNames);
