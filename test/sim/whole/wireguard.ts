/**
 * The datagrams between hosts, outside and inside WireGuard. `box.obstacle` is what keeps a host from WireGuard. A firewall there
 * drops what `box.blockedSender` sends, or else what all others do.
 */
import { innerTunnelOf, knockHeader } from '../../../agent/fabric/plan/encryption.ts';
import type { Box } from './box.ts';
import { wireguardOf } from './laws/encrypted.ts';

export const obstacles = {
  'no package': /wireguard-tools is not installed/,
  firewall: /Open it in the firewall/,
  'no fragments': /Let IP fragments pass/,
};

const passes = (from: Box, to: Box, { length }): boolean =>
  from === to ||
  (to.blockedSender ?? from) !== from ||
  !(to.obstacle === 'firewall' || (to.obstacle === 'no fragments' && length > 1472));

const knows = (box: Box, other: Box): boolean =>
  wireguardOf(box)?.peers.some(({ publicKey }) => publicKey === wireguardOf(other)?.publicKey);

/** Where the tunnel's filter sends a knock, or a host's probe of itself. Plain probes of other hosts are not modelled. */
const redirected = (from: Box, to: Box, port: number, bytes: Buffer): string | undefined => {
  const filter = to.node.shared.get('kernel')?.plan?.tunnelFilter ?? '';
  const isEncrypted = wireguardOf(to) && !filter.includes(' saddr ');
  const isKnock = bytes.toString('hex', 0, 8) === knockHeader;
  const match = isKnock ? `@th,64,64 0x${knockHeader}` : from === to && isEncrypted && '@th,96,24 0';
  return new RegExp(`udp dport ${port} ${match} udp dport set (\\d+)`).exec(filter)?.[1];
};

export const simWireguard = (box: Box) => ({
  wireguardRefusal: async () =>
    box.obstacle === 'no package' ? 'wireguard-tools is not installed' : undefined,
  async openDatagrams(own, receive) {
    const { ports } = box;
    if (wireguardOf(box)?.port === own.port) throw new Error('EADDRINUSE');
    ports[`${own.port}/udp`] = receive;
    return {
      send({ address, port }, bytes) {
        const to = box.cloud.boxes.find((each) => each.address === address);
        if (to && passes(box, to, bytes))
          to.ports[`${redirected(box, to, port, bytes) ?? port}/udp`]?.(bytes);
      },
      close: () => delete ports[`${own.port}/udp`],
    };
  },
  openInnerSocket() {
    const { ports } = box;
    return {
      follow: async () => {},
      listen: (receive) => (ports.inner = receive),
      send({ address }, bytes) {
        const to = box.cloud.boxes.find(({ hostId }) => hostId && innerTunnelOf(hostId).address === address);
        const hasHandshake = to && knows(box, to) && knows(to, box) && passes(to, box, []);
        if (hasHandshake && passes(box, to, bytes)) to.ports.inner?.(bytes);
      },
      close: () => delete ports.inner,
    };
  },
});
