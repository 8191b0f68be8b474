/** The ports of servers, for Compute. */

import { parseIp } from '../address/ip.ts';
import { isMacFree } from '../address/mac.ts';
import { badRequest, conflict } from '../errors.ts';
import { getNetwork, getOwned } from '../model/access.ts';
import { ports } from '../model/collections.ts';
import { newResource } from '../model/new-resource.ts';
import { isServerPort } from '../model/port-kinds.ts';
import { checkMayJoin, getSeal } from '../model/seals.ts';
import type { Binding, Caller, Network, NicPlan, NicRequest, PortDetails } from '../port.ts';
import type { PortRecord } from '../records.ts';
import { chooseDefaultNetwork } from '../resources/auto-topology.ts';
import { removePort, unbound } from '../resources/port-records.ts';
import { checkOutside } from '../resources/port-settings.ts';
import { createPort, updatePort } from '../resources/ports.ts';
import type { Reader, Store, Transaction } from '../store/port.ts';
import { hostFilter } from './host-filter.ts';
import { detailsOf } from './port-details.ts';
import { findGroupId } from './security-groups.ts';

const fieldsOf = ({ zone, ...binding }: Binding): Partial<PortRecord> => ({
  ...binding,
  unknownHost: '',
  deviceOwner: `compute:${zone}`,
});

const bind = (tx: Transaction, port: PortRecord, binding: Binding): PortRecord =>
  ports.update(tx, port, {
    ...fieldsOf(binding),
    ...(port.hostId !== binding.hostId && {
      isPlugged: binding.hostId !== null && binding.hostId === port.targetHostId,
      targetHostId: null,
    }),
  });

const checkFree = (port: PortRecord): void => {
  if (port.deviceId) throw conflict('PortInUse', `Port ${port.id} is still in use.`);
};

const planNic = async (
  tx: Transaction,
  caller: Caller,
  nic: NicRequest,
  groupIds: readonly string[],
): Promise<NicPlan> => {
  if (nic.portId) {
    const port = await getOwned(tx, caller, ports, nic.portId);
    checkFree(port);
    if (port.projectId !== caller.projectId)
      throw badRequest('PortNotUsable', `Port ${port.id} belongs to another project than the server.`);
    return { portId: port.id, isNew: false, networkId: port.networkId, fixedIp: null, securityGroupIds: [] };
  }
  const network = await getNetwork(tx, caller, nic.networkId ?? '');
  await checkMayJoin(tx, caller.projectId, network);
  if (network.subnetIds.length === 0 && !network.isUnmanaged)
    throw badRequest(
      'NetworkRequiresSubnet',
      `Network ${network.id} needs a subnet before servers can use it.`,
    );
  if (network.subnetIds.length === 0 && groupIds.length > 0)
    throw badRequest(
      'PortSecurityAndIPRequiredForSecurityGroups',
      `Security groups need an address, and network ${network.id} has none to give.`,
    );
  return {
    portId: newResource(tx, caller.projectId).id,
    isNew: true,
    networkId: network.id,
    fixedIp: nic.fixedIp ? parseIp(nic.fixedIp).text : null,
    securityGroupIds: groupIds,
  };
};

const attach = async (
  tx: Transaction,
  caller: Caller,
  nic: NicPlan,
  binding: Binding,
): Promise<PortRecord> => {
  const port = await (nic.isNew ? ports.get : ports.require)(tx, nic.portId);
  if (port) {
    if (port.deviceId !== binding.deviceId) checkFree(port);
    return checkOutside(bind(tx, port, binding));
  }
  const body = {
    network_id: nic.networkId,
    ...(nic.isSecured && { port_security_enabled: true }),
    ...(nic.fixedIp && { fixed_ips: [{ ip_address: nic.fixedIp }] }),
    ...((nic.securityGroupIds.length > 0 || nic.isClosed) && {
      security_groups: [...new Set(nic.securityGroupIds)],
    }),
  };
  const { macAddress } = nic;
  const inherited = macAddress && (await isMacFree(tx, nic.networkId, macAddress)) && { macAddress };
  return checkOutside(
    await createPort(tx, caller, body, {
      ...fieldsOf(binding),
      ...inherited,
      id: nic.portId,
      deleteOnRelease: true,
    }),
  );
};

export const openServerPorts = (
  store: Store,
  ownShards: () => readonly string[],
  isOverlayEncrypted?: () => boolean,
): Network['ports'] => {
  const detailed = async (find: (reader: Reader) => Promise<PortRecord[]>): Promise<PortDetails[]> => {
    const reader = store.reader();
    return Promise.all((await find(reader)).map((port) => detailsOf(reader, port)));
  };

  return {
    plan: (caller, nics, groups) =>
      store.transact(caller.projectId, async (tx) => {
        const groupIds: string[] = [];
        for (const group of groups) groupIds.push(await findGroupId(tx, caller.projectId, group));
        // Naming only the default group is like naming none, which also suits a network without port security.
        const chosen = groups.every((name) => name === 'default') ? [] : groupIds;
        const requests =
          nics === 'default' ? [{ networkId: await chooseDefaultNetwork(tx, caller.projectId) }] : nics;
        return Promise.all(requests.map((nic) => planNic(tx, caller, nic, chosen)));
      }),
    async attach(caller, nic, binding) {
      const port = await store.transact(caller.projectId, (tx) => attach(tx, caller, nic, binding));
      return detailsOf(store.reader(), port);
    },
    rebind: (binding) =>
      store.transact(binding.deviceId, async (tx) => {
        for (const port of await ports.find(tx, 'server', binding.deviceId)) bind(tx, port, binding);
      }),
    prepareMove: (deviceId, targetHostId) =>
      store.transact(deviceId, async (tx) => {
        for (const port of await ports.find(tx, 'server', deviceId))
          ports.update(tx, port, { targetHostId: port.hostId === targetHostId ? null : targetHostId });
      }),
    release: (portId, deviceId) =>
      store.transact(deviceId, async (tx) => {
        const port = await ports.get(tx, portId);
        if (port?.deviceId !== deviceId) return;
        if (port.deleteOnRelease) await removePort(tx, port);
        else ports.update(tx, port, { ...unbound, ...(port.isOutside && { isOutside: false }) });
      }),
    changeAddresses: (caller, portId, { addIn, remove }) =>
      store.transact(caller.projectId, async (tx) => {
        const port = await getOwned(tx, caller, ports, portId);
        const kept = port.fixedIps.flatMap(({ address }) =>
          address === remove ? [] : { ip_address: address },
        );
        await updatePort(tx, caller, port, { fixed_ips: addIn ? [...kept, { subnet_id: addIn }] : kept });
      }),
    get: async (id) => (await detailed((reader) => ports.getMany(reader, [id])))[0],
    ofDevice: (id) => detailed((reader) => ports.find(reader, 'server', id)),
    ofProject: (id) =>
      detailed(async (reader) => (await ports.find(reader, 'project', id)).filter(isServerPort)),
    async *walk(signal) {
      for (const shard of ownShards())
        for await (const port of store.walk<PortRecord>(ports.kind, shard, signal))
          if (isServerPort(port)) yield port;
    },
    isSealed: async (projectId) => (await getSeal(store.reader(), projectId)) !== undefined,
    hostFilter: (networkIds, needsDataPlane) =>
      hostFilter(store.reader(), networkIds, needsDataPlane, isOverlayEncrypted?.()),
  };
};
