/** What is particular to the Network service in a whole cloud's restore: it unbinds the ports, and claims the addresses anew. */

import { hasCode } from '../../proto/error.ts';
import type { FloatingIpSpec } from '../fabric/spec/topology.ts';
import { type Repair, repair, type Verdict } from '../flow/repair-records.ts';
import type { RestoreDraft } from '../flow/restore-draft.ts';
import { claimAddress } from './address/allocator.ts';
import { claimMac } from './address/mac.ts';
import {
  floatingIps,
  networks,
  ports,
  rbacPolicies,
  routers,
  securityGroups,
  subnets,
} from './model/collections.ts';
import { forwardingsOf, keepForwardings } from './model/forwardings.ts';
import { isGrantedByName } from './model/grants.ts';
import { isGatewayPort, isHostPort, isServerPort } from './model/port-kinds.ts';
import type { FloatingIpRecord, PortRecord } from './records.ts';
import { removePort, unbound } from './resources/port-records.ts';
import { defaultKey, defaultName } from './resources/security-groups.ts';
import { keyOf as segmentKey } from './resources/segments.ts';
import type { Transaction } from './store/port.ts';

const succeeds = (claim: Promise<unknown>): Promise<boolean> =>
  claim.then(
    () => true,
    (error: unknown) => {
      if (hasCode(error, 'CONFLICT')) return false;
      throw error;
    },
  );

const checkPort = async (
  tx: Transaction,
  port: PortRecord,
  lacksServer: boolean,
): Promise<Verdict<PortRecord>> => {
  if (isGatewayPort(port) && (await routers.get(tx, port.deviceId))?.gateway?.portId !== port.id)
    return 'its router has no such gateway';
  if (lacksServer && port.deleteOnRelease) return 'its server is not restored';
  if (!(await succeeds(claimMac(tx, port.networkId, port.macAddress))))
    return 'a newer port has its MAC address';
  const fixedIps: PortRecord['fixedIps'][number][] = [];
  for (const ip of port.fixedIps) if (await succeeds(claimAddress(tx, ip))) fixedIps.push(ip);
  return { ...port, fixedIps, ...(lacksServer && unbound) };
};

const checkFloatingIp = async (tx: Transaction, ip: FloatingIpRecord): Promise<Verdict<FloatingIpRecord>> => {
  const external = await ports.require(tx, ip.externalPortId);
  if (external.fixedIps.length === 0) {
    await removePort(tx, external);
    return 'its address was released';
  }
  const portIds = (ip.association ? [ip.association] : forwardingsOf(ip)).map(({ portId }) => portId);
  const inside = await ports.getMany(tx, portIds);
  const hasAddress = ({ portId, fixedAddress }: Omit<FloatingIpSpec, 'address'>): boolean =>
    inside.some(
      ({ id, fixedIps }) => id === portId && fixedIps.some(({ address }) => address === fixedAddress),
    );
  if (ip.forwarding) return { ...ip, forwarding: keepForwardings(ip, hasAddress) };
  return ip.association && hasAddress(ip.association) ? ip : { ...ip, association: null };
};

export const networkRepairs = async (
  draft: RestoreDraft,
  hasServer: (id: string) => boolean,
): Promise<Repair[]> => {
  const tx = draft.transaction(networks.store);
  const subnetsOn = Map.groupBy(await subnets.all(tx), ({ networkId }) => networkId);
  const shared = new Set((await rbacPolicies.all(tx)).map(({ networkId }) => networkId));
  return [
    repair(securityGroups, {
      async check(group) {
        const key = defaultKey(group.projectId);
        if (group.name === defaultName && !(await tx.get(key))) tx.set(key, group.id);
        return group;
      },
    }),
    repair(networks, {
      async check(network) {
        if (await tx.get(segmentKey(network.segment))) return 'a newer network has its segment';
        tx.set(segmentKey(network.segment), network.id);
        const found = subnetsOn.get(network.id)?.map(({ id }) => id) ?? [];
        return {
          ...network,
          ...(shared.has(network.id) && { hasPolicies: true }),
          subnetIds: [...new Set([...network.subnetIds.filter((id) => found.includes(id)), ...found])],
        };
      },
    }),
    repair(rbacPolicies, {
      async check(policy) {
        const { target, action } = policy;
        const network = await networks.require(tx, policy.networkId);
        if (action === 'access_as_external' && !network.isExternal)
          return 'its network is no longer external';
        return (await isGrantedByName(tx, target, network, action))
          ? 'a newer policy has its target'
          : policy;
      },
    }),
    repair(ports, {
      // Each new host makes its own SNAT and source ports, and binds the ports of the servers that it gets.
      prepare: (port) =>
        isHostPort(port) ? undefined : { ...port, hostId: null, targetHostId: null, isPlugged: false },
      check: (port) => checkPort(tx, port, isServerPort(port) && !hasServer(port.deviceId)),
    }),
    repair(floatingIps, { check: (ip) => checkFloatingIp(tx, ip) }),
  ];
};
