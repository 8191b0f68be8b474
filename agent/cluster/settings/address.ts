/** The address that a host advertises to the other hosts and to clients. */
import { BlockList, isIP } from 'node:net';

const notOneHost = new BlockList();
notOneHost.addSubnet('0.0.0.0', 8);
notOneHost.addSubnet('224.0.0.0', 4);
notOneHost.addAddress('255.255.255.255');
notOneHost.addAddress('::', 'ipv6');
notOneHost.addSubnet('ff00::', 8, 'ipv6');

/** False for host names, and for wildcard, multicast and broadcast addresses in any spelling. */
export const isHostAddress = (text: string): boolean =>
  isIP(text) !== 0 && !notOneHost.check(text, isIP(text) === 6 ? 'ipv6' : 'ipv4');
