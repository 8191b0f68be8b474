/** The address that a host advertises to the other hosts and to clients. */
import { BlockList, isIPv4 } from 'node:net';

const notOneHost = new BlockList();
notOneHost.addSubnet('0.0.0.0', 8);
notOneHost.addSubnet('224.0.0.0', 4);
notOneHost.addAddress('255.255.255.255');

/** False for host names, for wildcard, multicast and broadcast addresses, and for IPv6, which the DHT cannot listen on. */
export const isHostAddress = (text: string): boolean => isIPv4(text) && !notOneHost.check(text);

export const isLoopback = (address: string): boolean => address.startsWith('127.') || address === '::1';

/** Why a host cannot have these two addresses together, as the end of a sentence about the storage address. */
export const storageAddressFault = ({
  address,
  storageAddress,
}: {
  readonly address: string;
  readonly storageAddress?: string | undefined;
}): string | undefined => {
  if (storageAddress === address) return `must differ from the host's first address, ${address}`;
  if (storageAddress && isLoopback(storageAddress) && !isLoopback(address))
    return 'must not be a loopback address, which other hosts cannot reach';
  return undefined;
};
