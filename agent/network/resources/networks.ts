import type { CreateBody, UpdateBody } from '../../../proto/rest/network/bodies.ts';
import { defaultMtuOf, mtuMaxOf } from '../../fabric/spec/mtu.ts';
import { conflict, invalidInput } from '../errors.ts';
import { differs, requireAdminFor } from '../model/access.ts';
import { balancersOn } from '../model/balancer-uses.ts';
import { withChanges } from '../model/collection.ts';
import { floatingIps, networks, ports, rbacPolicies, subnets, subnetsOf } from '../model/collections.ts';
import { listHosts } from '../model/hosts.ts';
import { admitResource } from '../model/new-resource.ts';
import { deviceOwners, isHostPort } from '../model/port-kinds.ts';
import { everyone } from '../model/wildcard-policies.ts';
import type { Caller } from '../port.ts';
import type { NetworkRecord, PortRecord, RbacPolicyRecord } from '../records.ts';
import type { Reader, Transaction } from '../store/port.ts';
import { findDependent, usersOf } from './network-users.ts';
import { removePort } from './port-records.ts';
import { applyPolicies, newWildcard, policiesOf } from './rbac-policies.ts';
import { claimSegment, releaseSegment } from './segments.ts';
import { checkMtuFits } from './subnet-settings.ts';

/** The smallest that IPv4 allows. */
const mtuMin = 68;

const holdsFloatingIp = (port: PortRecord): boolean => port.deviceOwner === deviceOwners.floatingIp;

export const defaultExternalNetwork = async (reader: Reader): Promise<NetworkRecord | undefined> =>
  (await networks.find(reader, 'flag', 'external')).find(({ isDefault }) => isDefault);

/** 0 asks for the default. A network keeps the MTU that it has, even if `network.mtu` was lowered since. */
const chooseMtu = async (
  reader: Reader,
  { mtu, segment: { type } }: NetworkRecord,
  asked: number,
): Promise<number> => {
  if (asked !== 0 && asked === mtu) return mtu;
  const hosts = await listHosts(reader);
  if (asked === 0) return defaultMtuOf(hosts, type);
  const max = mtuMaxOf(hosts, type);
  if (asked >= mtuMin && asked <= max) return asked;
  const hint = asked > max ? '. For more, the setting network.mtu must be raised on all hosts' : '';
  throw invalidInput(`the MTU of a ${type} network is ${mtuMin} to ${max}, got ${asked}${hint}`);
};

const applyBody = async (
  reader: Reader,
  caller: Caller,
  current: NetworkRecord,
  body: UpdateBody<'network'>,
): Promise<NetworkRecord> => {
  requireAdminFor(caller, {
    shared: differs(body.shared, current.isShared),
    'router:external': differs(body['router:external'], current.isExternal),
    is_default: differs(body.is_default, current.isDefault),
    'shoal:unmanaged': differs(body['shoal:unmanaged'], current.isUnmanaged ?? false),
  });
  const network = withChanges(current, {
    name: body.name,
    description: body.description,
    adminStateUp: body.admin_state_up,
    isShared: body.shared,
    isExternal: body['router:external'],
    isDefault: body.is_default ?? (current.isDefault && body['router:external']),
    portSecurity: body.port_security_enabled,
    isUnmanaged: body['shoal:unmanaged'],
    mtu: body.mtu === undefined ? undefined : await chooseMtu(reader, current, body.mtu),
  });
  for (const subnet of await subnetsOf(reader, network)) checkMtuFits(network, subnet);
  if (network.isUnmanaged && network.segment.type === 'vxlan')
    throw invalidInput('only a flat or VLAN network can be unmanaged');
  if (network.isDefault && !network.isExternal)
    throw invalidInput('only an external network can be the default');
  if (network.isDefault && network.isRestricted)
    throw invalidInput('the default external network must be open to all projects');
  const other = network.isDefault && !current.isDefault && (await defaultExternalNetwork(reader));
  if (other)
    throw conflict(
      'DefaultExternalNetworkExists',
      `Network ${other.id} is already the default external network.`,
    );
  return network;
};

export const createNetwork = async (
  tx: Transaction,
  caller: Caller,
  body: CreateBody<'network'>,
): Promise<NetworkRecord> => {
  requireAdminFor(caller, {
    'provider attributes': Object.keys(body).some((key) => key.startsWith('provider:')),
  });
  const resource = await admitResource(tx, caller, 'network', body);
  const segment = await claimSegment(tx, resource.id, body);
  const defaults: NetworkRecord = {
    ...resource,
    name: '',
    adminStateUp: true,
    isShared: false,
    isExternal: false,
    isDefault: false,
    portSecurity: true,
    mtu: 0,
    segment,
    subnetIds: [],
  };
  return networks.insert(tx, await applyBody(tx, caller, defaults, { ...body, mtu: body.mtu ?? 0 }));
};

/** The RBAC policies that agree with a change of `shared` or `router:external`. */
const policiesAfter = async (
  tx: Transaction,
  current: NetworkRecord,
  { id, isShared, isExternal }: NetworkRecord,
): Promise<RbacPolicyRecord[]> => {
  const kept = (await policiesOf(tx, current)).filter(({ action, target }) =>
    action === 'access_as_shared' ? isShared || target !== everyone : isExternal,
  );
  const sharing = { action: 'access_as_shared', target: everyone } as const;
  if (current.isShared && !isShared && (await findDependent(tx, current, sharing, kept)))
    throw conflict(
      'InvalidSharedSetting',
      `Cannot stop sharing network ${id}: other projects have ports or load balancer members on it.`,
    );
  if (current.isExternal && !isExternal && (await usersOf(tx, id, 'access_as_external')).length > 0)
    throw conflict(
      'ExternalNetworkInUse',
      `Cannot make network ${id} internal: it has router gateways or floating IPs.`,
    );
  if (isShared && !current.isShared) kept.push(newWildcard(tx, current, 'access_as_shared'));
  if (isExternal && !current.isExternal) kept.push(newWildcard(tx, current, 'access_as_external'));
  return kept;
};

export const updateNetwork = async (
  tx: Transaction,
  caller: Caller,
  current: NetworkRecord,
  body: UpdateBody<'network'>,
): Promise<NetworkRecord> => {
  const network = await applyBody(tx, caller, current, body);
  if (network.isShared === current.isShared && network.isExternal === current.isExternal)
    return networks.update(tx, current, network);
  const flags = await applyPolicies(
    tx,
    current,
    await policiesAfter(tx, current, network),
    network.isExternal,
  );
  return networks.update(tx, current, { ...network, ...flags });
};

/** Also deletes its subnets, RBAC policies, SNAT ports and floating IPs. Without a router gateway, none of those is associated. Only admins delete other projects' this way. */
export const deleteNetwork = async (
  tx: Transaction,
  network: NetworkRecord,
  caller?: Caller,
): Promise<void> => {
  const attached = await ports.find(tx, 'network', network.id);
  if (!attached.every((port) => isHostPort(port) || holdsFloatingIp(port)))
    throw conflict(
      'NetworkInUse',
      `Cannot delete network ${network.id}. There are one or more ports still in use on the network.`,
    );
  const [balancer] = await balancersOn(tx, network.id);
  if (balancer)
    throw conflict(
      'NetworkInUse',
      `Cannot delete network ${network.id}: load balancer ${balancer.id} uses it.`,
    );
  for (const port of attached.filter(holdsFloatingIp)) {
    const floatingIp = await floatingIps.require(tx, port.deviceId);
    if (!caller?.isAdmin && floatingIp.projectId !== network.projectId)
      throw conflict(
        'NetworkInUse',
        `Cannot delete network ${network.id}: other projects have floating IPs on it.`,
      );
    await floatingIps.delete(tx, floatingIp);
  }
  for (const port of attached) await removePort(tx, port);
  for (const subnet of await subnetsOf(tx, network)) await subnets.delete(tx, subnet);
  for (const policy of await rbacPolicies.find(tx, 'network', network.id))
    await rbacPolicies.delete(tx, policy);
  releaseSegment(tx, network.segment);
  await networks.delete(tx, network);
};
