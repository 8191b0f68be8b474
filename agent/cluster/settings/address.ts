/** The address that a host advertises to the other hosts and to clients. */
import { BlockList, isIPv4 } from 'node:net';

const notOneHost = new BlockList();
notOneHost.addSubnet('0.0.0.0', 8);
notOneHost.addSubnet('224.0.0.0', 4);
notOneHost.addAddress('255.255.255.255');

/** False for host names, for wildcard, multicast and broadcast addresses, and for IPv6, which the DHT cannot listen on. */
export const isHostAddress = (text: string): boolean => isIPv4(text) && !notOneHost.check(text);
