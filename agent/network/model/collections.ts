/** The kinds of resources with their indexes, which are part of the stored format. */
import type {
  FloatingIpRecord,
  NetworkRecord,
  PortRecord,
  RbacPolicyRecord,
  RouterRecord,
  RuleRecord,
  SecurityGroupRecord,
  SubnetPoolRecord,
  SubnetRecord,
} from '../records.ts';
import type { Reader } from '../store/port.ts';
import { collection } from './collection.ts';
import { isInterfacePort, isRouterPort, isServerPort, isSnatPort, isSourcePort } from './port-kinds.ts';

export const networks = collection({
  kind: 'network',
  title: 'Network',
  indexes: ({ isShared, isExternal, isRestricted }: NetworkRecord) => ({
    flag: [
      ...(isShared ? ['shared'] : []),
      ...(isExternal ? [isRestricted ? 'restricted' : 'external'] : []),
    ],
  }),
  affects: ({ id }) => [id],
});

export const rbacPolicies = collection({
  kind: 'rbac_policy',
  title: 'RbacPolicy',
  indexes: ({ networkId, target, isByAdmin }: RbacPolicyRecord) => ({
    network: networkId,
    target,
    trustedBy: isByAdmin && target,
    grant: `${networkId}/${target}`,
  }),
  affects: () => [],
});

export const subnets = collection({
  kind: 'subnet',
  title: 'Subnet',
  indexes: (subnet: SubnetRecord) => ({ pool: subnet.subnetPoolId }),
  affects: ({ networkId }) => [networkId],
});

export const subnetPools = collection({
  kind: 'subnetpool',
  title: 'SubnetPool',
  indexes: ({ isShared, isDefault }: SubnetPoolRecord) => ({
    flag: [...(isShared ? ['shared'] : []), ...(isDefault ? ['default'] : [])],
  }),
  affects: () => [],
});

export const ports = collection({
  kind: 'port',
  title: 'Port',
  indexes: (port: PortRecord) => ({
    network: port.networkId,
    boundOn: port.hostId !== null && port.networkId,
    group: port.securityGroupIds,
    server: isServerPort(port) && port.deviceId,
    router: isRouterPort(port) && port.deviceId,
    interfaceOn: isInterfacePort(port) && port.networkId,
    snatOn: isSnatPort(port) && port.networkId,
    sourceOn: isSourcePort(port) && port.networkId,
    sourceOf: isSourcePort(port) && port.hostId,
  }),
  affects: (port) => [
    (port.hostId !== null || isInterfacePort(port)) && port.networkId,
    isRouterPort(port) && port.deviceId,
    ...port.securityGroupIds,
  ],
});

export const routers = collection({
  kind: 'router',
  title: 'Router',
  indexes: () => ({}),
  affects: ({ id }: RouterRecord) => [id],
});

export const floatingIps = collection({
  kind: 'floatingip',
  title: 'FloatingIP',
  indexes: ({ association, forwarding }: FloatingIpRecord) => ({
    port: association?.portId,
    portProject: association?.portProjectId,
    forwardsTo: [...new Set(forwarding?.rules.map(({ portProjectId }) => portProjectId))],
    router: (association ?? forwarding)?.routerId,
  }),
  affects: ({ association, forwarding }) => [(association ?? forwarding)?.routerId],
});

export const securityGroups = collection({
  kind: 'security_group',
  title: 'SecurityGroup',
  indexes: () => ({}),
  affects: ({ id }: SecurityGroupRecord) => [id],
});

export const rules = collection({
  kind: 'security_group_rule',
  title: 'SecurityGroupRule',
  indexes: (rule: RuleRecord) => ({ group: rule.groupId, remoteGroup: rule.remoteGroupId }),
  affects: ({ groupId }) => [groupId],
});

export const subnetsOf = (reader: Reader, network: NetworkRecord): Promise<SubnetRecord[]> =>
  subnets.getMany(reader, network.subnetIds);
