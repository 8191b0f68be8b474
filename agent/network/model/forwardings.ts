/** Port forwardings are stored in their floating IP, whose row is copied once for each project that they lead to. */
import type { FloatingIpRecord, ForwardingRecord, PortRecord } from '../records.ts';
import type { Reader, Transaction } from '../store/port.ts';
import { floatingIps } from './collections.ts';

export const forwardingsOf = ({ forwarding }: FloatingIpRecord): readonly ForwardingRecord[] =>
  forwarding?.rules ?? [];

/** The floating IP's `forwarding` with only those that pass. */
export const keepForwardings = (
  { forwarding }: FloatingIpRecord,
  isKept: (rule: ForwardingRecord) => boolean,
): NonNullable<FloatingIpRecord['forwarding']> | null => {
  const rules = forwarding?.rules.filter(isKept) ?? [];
  return forwarding && rules.length > 0 ? { ...forwarding, rules } : null;
};

export const floatingIpsForwardingTo = async (
  reader: Reader,
  port: PortRecord,
): Promise<FloatingIpRecord[]> =>
  (await floatingIps.find(reader, 'forwardsTo', port.projectId)).filter((floatingIp) =>
    forwardingsOf(floatingIp).some(({ portId }) => portId === port.id),
  );

/** As in Neutron, a forwarding is deleted when its port loses the address. `port` has the addresses that stay. */
export const dropLostForwardings = async (tx: Transaction, port: PortRecord): Promise<void> => {
  const isKept = ({ portId, fixedAddress }: ForwardingRecord): boolean =>
    portId !== port.id || port.fixedIps.some(({ address }) => address === fixedAddress);
  for (const floatingIp of await floatingIpsForwardingTo(tx, port))
    if (!forwardingsOf(floatingIp).every(isKept))
      floatingIps.update(tx, floatingIp, { forwarding: keepForwardings(floatingIp, isKept) });
};
