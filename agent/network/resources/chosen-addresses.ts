/** Who may choose a port's address. */
import { contains, parseIp } from '../address/ip.ts';
import { reservedOn } from '../address/reserved.ts';
import { forbidden } from '../errors.ts';
import { owns, requireNetworkOwnerFor } from '../model/access.ts';
import { subnetsOf } from '../model/collections.ts';
import type { Caller } from '../port.ts';
import type { NetworkRecord } from '../records.ts';
import type { Reader } from '../store/port.ts';

/**
 * The owner may choose any. On an external network, others may choose one that they could have been given: the addresses
 * outside its pools belong to machines that shoal does not know. Throws FORBIDDEN.
 */
export const checkChosenAddresses = async (
  reader: Reader,
  caller: Caller,
  network: NetworkRecord,
  addresses: readonly string[],
): Promise<void> => {
  if (addresses.length === 0 || owns(caller, network)) return;
  requireNetworkOwnerFor(caller, network, { 'the ip_address of a fixed IP': !network.isExternal });
  const pools = (await subnetsOf(reader, network)).flatMap(({ allocationPools }) => allocationPools);
  const reserved = await reservedOn(reader, network.id);
  for (const address of addresses) {
    if (reserved.some(({ ip }) => ip.text === address))
      throw forbidden(`IP address ${address} belongs to a host or a gateway. Choose another.`);
    if (
      pools.some(({ start, end }) =>
        contains({ ...parseIp(start), last: parseIp(end).last }, parseIp(address)),
      )
    )
      continue;
    const ranges = pools.map(({ start, end }) => `${start}-${end}`).join(', ') || 'it has none';
    throw forbidden(
      `IP address ${address} is outside the ranges of network ${network.id} (${ranges}). Only its owner may choose such an address.`,
    );
  }
};
