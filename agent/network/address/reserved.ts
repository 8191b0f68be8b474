/**
 * The addresses that a physical network's ports must leave alone: those of the hosts, and of the gateways in their routes.
 * They are looked up at each claim and not stored with a subnet, so they follow hosts that join or change.
 * A host has an address before it publishes it, so no transaction can exclude a clash. Health reports those that remain.
 */
import type { HostId } from '../../../proto/ids.ts';
import type { NetworkHost } from '../../fabric/spec/topology.ts';
import { networks } from '../model/collections.ts';
import { recentHosts } from '../model/hosts.ts';
import { isServicePort } from '../model/port-kinds.ts';
import type { PortRecord } from '../records.ts';
import type { Reader } from '../store/port.ts';
import { type Prefix, parseIp } from './ip.ts';

export interface ReservedAddress {
  readonly ip: Prefix;
  readonly hostId: HostId;
  readonly isGateway: boolean;
}

/** A host of an earlier release publishes only the addresses of its tunnel and its storage. */
export const reservedBy = (hosts: readonly NetworkHost[]): ReservedAddress[] =>
  [false, true].flatMap((isGateway) =>
    hosts.flatMap(({ hostId, tunnel, storageAddress, addresses = [], gateways = [] }) =>
      [...new Set(isGateway ? gateways : [tunnel?.address, storageAddress, ...addresses])].flatMap((text) =>
        text ? { ip: parseIp(text), hostId, isGateway } : [],
      ),
    ),
  );

/** A tunnelled network never meets the hosts' own, and may use any numbers. */
const hostsBeside = async (reader: Reader, networkId: string): Promise<readonly NetworkHost[]> =>
  (await networks.require(reader, networkId)).segment.type === 'vxlan' ? [] : recentHosts(reader);

export const reservedOn = async (reader: Reader, networkId: string): Promise<ReservedAddress[]> =>
  reservedBy(await hostsBeside(reader, networkId));

export const isHostMac = async (reader: Reader, networkId: string, mac: string): Promise<boolean> =>
  (await hostsBeside(reader, networkId)).some(({ macAddresses }) => macAddresses?.includes(mac));

/** A server may be the gateway of a physical network, so it may ask for that address. */
export const clashOf = (
  reserved: readonly ReservedAddress[],
  port: Pick<PortRecord, 'deviceOwner'>,
  address: string,
): ReservedAddress | undefined =>
  reserved.find(({ ip, isGateway }) => ip.text === address && (!isGateway || isServicePort(port)));
