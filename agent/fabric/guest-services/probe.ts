/**
 * Asks whether a local guest accepts TCP connections or answers ARP, from the services namespace of its network. That namespace
 * reaches only this host's guests on that one network, so no machine elsewhere can answer for the same address.
 */
import { isIPv4 } from 'node:net';
import { run } from '../../base/command.ts';
import { serviceAddress } from '../port.ts';
import type { PortSpec } from '../spec/topology.ts';
import { inside, type Namespace } from '../system/command.ts';

/** Node cannot open a socket in another network namespace. $0 is the TCP port, and the arguments are the addresses. */
const tcpScript = `
for address; do timeout 1 bash --norc -c ': <> "/dev/tcp/$0/$1"' "$address" "$0" && echo answered && break; done
exit 0`;
/** $0 is the sender's address. The namespace has one link. arping exits with 1 without an answer, but also after some errors. */
const arpScript = `
for address; do
  error=$(arping -q -f -w 3 -s "$0" "$address" 2>&1) && echo answered && break
  [[ $? = 1 && -z $error ]] || { echo "$error" >&2; exit 1; }
done`;

/** `what` is a TCP port or ARP. Throws if it cannot ask. */
export const probeGuest = async (
  namespace: Namespace,
  port: PortSpec,
  what: number | 'arp',
): Promise<boolean> => {
  const addresses = port.fixedIps.map(({ address }) => address);
  const words =
    what === 'arp'
      ? [arpScript, serviceAddress, ...addresses.filter(isIPv4)]
      : [tcpScript, String(what), ...addresses];
  return (await run(inside(namespace, ['bash', '--norc', '-c', ...words]))) === 'answered\n';
};
