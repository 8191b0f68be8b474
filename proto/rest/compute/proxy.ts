/** Nova's proxies for the Network service: security groups, floating IPs and networks. */
import { Type } from 'typebox';
import { computeRoute, lastProxyVersion, Nullable, Strict, Text } from './schema.ts';

const Description = Type.Optional(Text);
const OptionalText = Type.Optional(Nullable(Text));
/** -1 means any. */
const Port = Type.Optional(
  Type.Union([
    Type.Integer({ minimum: -1, maximum: 65535 }),
    Type.String({ pattern: '^(-1|[0-9]{1,5})$' }),
    Type.Null(),
  ]),
);
const Rule = Type.Object(
  {
    parent_group_id: Text,
    ip_protocol: OptionalText,
    from_port: Port,
    to_port: Port,
    cidr: OptionalText,
    group_id: OptionalText,
  },
  Strict,
);

export const proxyRoutes = {
  listSecurityGroups: computeRoute({
    name: 'listSecurityGroups',
    method: 'GET',
    path: '/v2.1/os-security-groups',
    // With a slash it names a group without an id.
    exact: true,
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  listServerSecurityGroups: computeRoute({
    name: 'listServerSecurityGroups',
    method: 'GET',
    path: '/v2.1/servers/:serverId/os-security-groups',
    policy: 'project',
    status: 200,
  }),
  showSecurityGroup: computeRoute({
    name: 'showSecurityGroup',
    method: 'GET',
    path: '/v2.1/os-security-groups/:id',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  createSecurityGroup: computeRoute({
    name: 'createSecurityGroup',
    method: 'POST',
    path: '/v2.1/os-security-groups',
    until: lastProxyVersion,
    policy: 'member',
    body: Type.Object({ security_group: Type.Object({ name: Text, description: Description }, Strict) }),
    status: 200,
  }),
  updateSecurityGroup: computeRoute({
    name: 'updateSecurityGroup',
    method: 'PUT',
    path: '/v2.1/os-security-groups/:id',
    until: lastProxyVersion,
    policy: 'member',
    body: Type.Object({
      security_group: Type.Object({ name: Type.Optional(Text), description: Description }, Strict),
    }),
    status: 200,
  }),
  deleteSecurityGroup: computeRoute({
    name: 'deleteSecurityGroup',
    method: 'DELETE',
    path: '/v2.1/os-security-groups/:id',
    until: lastProxyVersion,
    policy: 'member',
    status: 202,
  }),
  createSecurityGroupRule: computeRoute({
    name: 'createSecurityGroupRule',
    method: 'POST',
    path: '/v2.1/os-security-group-rules',
    until: lastProxyVersion,
    policy: 'member',
    body: Type.Object({ security_group_rule: Rule }),
    status: 200,
  }),
  deleteSecurityGroupRule: computeRoute({
    name: 'deleteSecurityGroupRule',
    method: 'DELETE',
    path: '/v2.1/os-security-group-rules/:id',
    until: lastProxyVersion,
    policy: 'member',
    status: 202,
  }),
  listFloatingIps: computeRoute({
    name: 'listFloatingIps',
    method: 'GET',
    path: '/v2.1/os-floating-ips',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  showFloatingIp: computeRoute({
    name: 'showFloatingIp',
    method: 'GET',
    path: '/v2.1/os-floating-ips/:id',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  createFloatingIp: computeRoute({
    name: 'createFloatingIp',
    method: 'POST',
    path: '/v2.1/os-floating-ips',
    until: lastProxyVersion,
    policy: 'member',
    body: Type.Object({ pool: OptionalText }),
    status: 200,
  }),
  deleteFloatingIp: computeRoute({
    name: 'deleteFloatingIp',
    method: 'DELETE',
    path: '/v2.1/os-floating-ips/:id',
    until: lastProxyVersion,
    policy: 'member',
    status: 202,
  }),
  listFloatingIpPools: computeRoute({
    name: 'listFloatingIpPools',
    method: 'GET',
    path: '/v2.1/os-floating-ip-pools',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  listNetworks: computeRoute({
    name: 'listNetworks',
    method: 'GET',
    path: '/v2.1/os-networks',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  showNetwork: computeRoute({
    name: 'showNetwork',
    method: 'GET',
    path: '/v2.1/os-networks/:id',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  listTenantNetworks: computeRoute({
    name: 'listTenantNetworks',
    method: 'GET',
    path: '/v2.1/os-tenant-networks',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
  showTenantNetwork: computeRoute({
    name: 'showTenantNetwork',
    method: 'GET',
    path: '/v2.1/os-tenant-networks/:id',
    until: lastProxyVersion,
    policy: 'project',
    status: 200,
  }),
} as const;
