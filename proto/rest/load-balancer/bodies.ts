/** What a request may say about a load balancer and its parts. Any other attribute is refused. Null restores a default. */
import { type Static, type TObject, type TProperties, type TSchema, Type } from 'typebox';
import { Bool, each, MapOf, Nullable, optional } from '../answer.ts';

export const listenersMax = 50;
/** More than listeners, because a client may create a listener's next pool before it deletes the old one. */
export const poolsMax = 200;
export const poolMembersMax = 500;
const tagsMax = 100;
const allowedCidrsMax = 500;
/** Octavia's limit. haproxy counts milliseconds in 31 bits, which is a little more. */
const timeoutSecondsMax = 24 * 24 * 60 * 60;

const exactly = <P extends TProperties>(properties: P): TObject<P> =>
  Type.Object(properties, { additionalProperties: false });
const clearable = <S extends TSchema, const Name extends string>(schema: S, ...names: Name[]) =>
  each(Type.Optional(Nullable(schema)), ...names);
const between = (minimum: number, maximum: number) => Type.Integer({ minimum, maximum });

const Text = Type.String({ maxLength: 255 });
/** Kubernetes sends one empty tag for none. */
const Tags = Type.Array(Text, { maxItems: tagsMax });
const Port = between(1, 65_535);
const Seconds = between(1, timeoutSecondsMax);
const Retries = between(1, 10);

const labels = {
  ...clearable(Text, 'name'),
  ...clearable(Bool, 'admin_state_up'),
  ...clearable(Tags, 'tags'),
};
const described = { ...labels, ...clearable(Text, 'description') };
/** A part belongs to the project of its load balancer, whatever this says. */
const project = clearable(Text, 'project_id');

const tlsFields = ['tls_ciphers', 'tls_versions', 'alpn_protocols'] as const;

/** Attributes of features that are not supported. Clients send them empty; any other value is refused. */
export const unsupportedFields = {
  loadbalancer: ['additional_vips', 'vip_sg_ids', 'vip_qos_policy_id'],
  listener: [
    ...tlsFields,
    ...(['default_tls_container_ref', 'sni_container_refs', 'l7policies'] as const),
    ...(['client_authentication', 'client_ca_tls_container_ref', 'client_crl_container_ref'] as const),
    ...(['hsts_max_age', 'hsts_include_subdomains', 'hsts_preload'] as const),
  ],
  pool: [...tlsFields, 'tls_enabled', 'tls_container_ref', 'ca_tls_container_ref', 'crl_container_ref'],
  member: ['request_sriov'],
} as const;

const unsupported = <Kind extends keyof typeof unsupportedFields>(kind: Kind) =>
  each<Type.TOptional<Type.TUnknown>, (typeof unsupportedFields)[Kind][number]>(
    Type.Optional(Type.Unknown()),
    ...unsupportedFields[kind],
  );

const member = {
  ...labels,
  ...clearable(between(0, 256), 'weight'),
  ...clearable(Bool, 'backup'),
  ...clearable(Text, 'monitor_address'),
  ...clearable(Port, 'monitor_port'),
};
const NewMember = exactly({
  ...member,
  ...project,
  ...unsupported('member'),
  ...clearable(Text, 'subnet_id'),
  address: Text,
  protocol_port: Port,
});
export const Members = Type.Array(NewMember, { maxItems: poolMembersMax });

const monitor = {
  ...labels,
  ...clearable(Retries, 'max_retries_down'),
  ...clearable(
    Type.Enum(['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'TRACE', 'OPTIONS', 'PATCH', 'CONNECT']),
    'http_method',
  ),
  ...clearable(Type.String({ maxLength: 2_048 }), 'url_path'),
  ...clearable(Type.String({ maxLength: 64 }), 'expected_codes'),
  ...clearable(Type.Enum([1, 1.1, '1.0', '1.1']), 'http_version'),
  ...clearable(Text, 'domain_name'),
};
const timing = { delay: Seconds, timeout: Seconds, max_retries: Retries };
const NewMonitor = exactly({
  ...monitor,
  ...timing,
  ...project,
  type: Type.Enum(['HTTP', 'HTTPS', 'TCP', 'UDP-CONNECT', 'PING', 'TLS-HELLO', 'SCTP']),
});

const Persistence = exactly({
  type: Type.Enum(['SOURCE_IP', 'HTTP_COOKIE', 'APP_COOKIE']),
  ...clearable(Text, 'cookie_name', 'persistence_granularity'),
  ...clearable(between(0, timeoutSecondsMax), 'persistence_timeout'),
});
const pool = { ...described, ...unsupported('pool'), ...clearable(Persistence, 'session_persistence') };
const poolKind = {
  protocol: Type.Enum(['TCP', 'UDP', 'HTTP', 'HTTPS', 'PROXY', 'PROXYV2', 'SCTP']),
  lb_algorithm: Type.Enum(['ROUND_ROBIN', 'LEAST_CONNECTIONS', 'SOURCE_IP', 'SOURCE_IP_PORT']),
};
/** Within a load balancer's tree, a pool with nothing but a name refers to another. */
const NestedPool = exactly({
  ...pool,
  ...project,
  ...optional(poolKind),
  ...clearable(Members, 'members'),
  ...clearable(NewMonitor, 'healthmonitor'),
});

const listener = {
  ...described,
  ...unsupported('listener'),
  ...clearable(Text, 'default_pool_id'),
  ...clearable(between(-1, 2 ** 31 - 1), 'connection_limit'),
  ...clearable(MapOf(Text), 'insert_headers'),
  ...clearable(Type.Array(Text, { maxItems: allowedCidrsMax }), 'allowed_cidrs'),
  ...clearable(
    between(0, timeoutSecondsMax * 1_000),
    'timeout_client_data',
    'timeout_member_connect',
    'timeout_member_data',
    'timeout_tcp_inspect',
  ),
};
const NewListener = exactly({
  ...listener,
  ...project,
  ...clearable(NestedPool, 'default_pool'),
  protocol: Type.Enum(['TCP', 'UDP', 'HTTP', 'HTTPS', 'TERMINATED_HTTPS', 'SCTP', 'PROMETHEUS']),
  protocol_port: Port,
});

const balancer = { ...described, ...unsupported('loadbalancer') };

export const createBodies = {
  loadbalancer: exactly({
    ...balancer,
    ...project,
    ...clearable(Text, 'vip_address', 'vip_port_id', 'vip_subnet_id', 'vip_network_id'),
    ...clearable(Text, 'provider', 'flavor_id', 'availability_zone'),
    ...clearable(Type.Array(NewListener, { maxItems: listenersMax }), 'listeners'),
    ...clearable(Type.Array(NestedPool, { maxItems: poolsMax }), 'pools'),
  }),
  listener: exactly({ ...NewListener.properties, loadbalancer_id: Text }),
  pool: exactly({
    ...NestedPool.properties,
    ...poolKind,
    ...clearable(Text, 'loadbalancer_id', 'listener_id'),
  }),
  member: NewMember,
  healthmonitor: exactly({ ...NewMonitor.properties, pool_id: Text }),
};

export const updateBodies = {
  loadbalancer: exactly(balancer),
  listener: exactly(listener),
  pool: exactly({ ...pool, lb_algorithm: Type.Optional(poolKind.lb_algorithm) }),
  member: exactly(member),
  healthmonitor: exactly({ ...monitor, ...optional(timing) }),
};

/** `load_balancer` and `health_monitor` are older spellings, which clients still use. */
export const quotaNames = [
  ...(['loadbalancer', 'listener', 'pool', 'member', 'healthmonitor', 'l7policy', 'l7rule'] as const),
  ...(['load_balancer', 'health_monitor'] as const),
] as const;
export const Quota = exactly(clearable(between(-1, 2_000_000_000), ...quotaNames));

export type BalancerKind = keyof typeof createBodies;
export type CreateBody<Kind extends BalancerKind> = Static<(typeof createBodies)[Kind]>;
export type UpdateBody<Kind extends BalancerKind> = Static<(typeof updateBodies)[Kind]>;
export type LabelsBody = Static<TObject<typeof described>>;
export type ListenerBody = Static<typeof NewListener>;
export type PoolBody = Static<typeof NestedPool>;
export type MonitorBody = Static<typeof NewMonitor>;
export type QuotaBody = Static<typeof Quota>;
