/** The ports from which hosts reach members: one for each host and subnet, shared by all load balancers. */
import type { HostId } from '../../../proto/ids.ts';
import { ports, subnets } from '../model/collections.ts';
import { deviceOwners } from '../model/port-kinds.ts';
import type { PortRecord } from '../records.ts';
import { insertServicePort, removePort } from '../resources/port-records.ts';
import type { Reader, Transaction } from '../store/port.ts';
import { balancers, networksUsedBy } from './collections.ts';
import { setPlacement } from './placement.ts';
import type { BalancerRecord, SubnetRef } from './records.ts';

/** A source port's device is its subnet. */
const findSourcePort = async (
  reader: Reader,
  subnetId: string,
  hostId: HostId,
): Promise<PortRecord | undefined> =>
  (await ports.find(reader, 'sourceOf', hostId)).find(({ deviceId }) => deviceId === subnetId);

/** A member that names no subnet may be reached from any subnet of the VIP's network, by its IP version. */
const isUsed = async (reader: Reader, { subnetId, networkId }: SubnetRef): Promise<boolean> =>
  (await balancers.find(reader, 'network', networkId)).some(
    ({ vip, memberSubnets }) =>
      vip.networkId === networkId || memberSubnets.some((each) => each.subnetId === subnetId),
  );

/** Does nothing if the subnet or its last load balancer was deleted meanwhile. */
export const ensureSourcePort = async (tx: Transaction, subnetId: string, hostId: HostId): Promise<void> => {
  const [subnet, port] = await Promise.all([subnets.get(tx, subnetId), findSourcePort(tx, subnetId, hostId)]);
  if (port || !subnet || !(await isUsed(tx, { subnetId, networkId: subnet.networkId }))) return;
  await insertServicePort(
    tx,
    { networkId: subnet.networkId, hostId, deviceId: subnetId, deviceOwner: deviceOwners.balancerSource },
    [{ subnet_id: subnetId }],
  );
};

export const releaseSourcePort = async (tx: Transaction, subnetId: string, hostId: HostId): Promise<void> => {
  const port = await findSourcePort(tx, subnetId, hostId);
  if (port) await removePort(tx, port);
};

/** Call it after a load balancer's record is deleted. Its placement goes, and the source ports that no other uses. */
export const unplaceBalancer = async (tx: Transaction, balancer: BalancerRecord): Promise<void> => {
  await setPlacement(tx, balancer.id, undefined);
  for (const networkId of networksUsedBy(balancer))
    for (const port of await ports.find(tx, 'sourceOn', networkId))
      if (!(await isUsed(tx, { subnetId: port.deviceId, networkId }))) await removePort(tx, port);
};
