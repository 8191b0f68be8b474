/**
 * VXLAN inside WireGuard (docs/design/data-plane.md#encryption).
 *
 *   bridge ─┬─ vxe ─ [wireguard] ═ encrypted to other hosts
 *           └─ vx ═ plain, only to hosts that have not made the change
 *
 * The socket of `vxe` is in a namespace whose only link is WireGuard's, so no fault can make it send a plain packet.
 * Rejected: routes and firewall rules in the host's own namespace, which leak when somebody flushes them.
 */
import { hash } from 'node:crypto';
import type { HostId } from '../../../proto/ids.ts';
import type { WireguardRecord } from '../spec/topology.ts';
import type { Encryption, HostView, Tunnel } from './host-view.ts';
import type { NamespacePlan } from './namespace-plan.ts';

export const wireguardNamespace = 'wireguard';
const innerVxlanPort = 4789;
/** Where the agent takes probes in that namespace. */
export const innerProbePort = 4790;
/** The first bytes of a knock at WireGuard's port, in hex. It is no message of WireGuard, and has VNI 0 as every probe. */
export const knockHeader = '0800000100000000';

/** IPv6 has room for a hash, so nobody allocates addresses. Each group has four digits, as iproute2 prints it. */
export const innerTunnelOf = (hostId: HostId): Tunnel => {
  const groups = hash('sha256', hostId).slice(0, 21).replace(/.../g, ':1$&');
  return { address: `fd73${groups}`, port: innerVxlanPort };
};

export interface EncryptionFacts {
  /** The setting `encryptOverlay`. */
  readonly isOn: boolean;
  readonly own: WireguardRecord | undefined;
  readonly peers: HostView['peers'];
  /** Those of the last plan, which may be from before a start of the agent. */
  readonly plainBefore: ReadonlySet<HostId>;
  readonly encryptedBefore?: ReadonlySet<HostId>;
  /** The peers whose agents cannot follow a change now. */
  readonly down?: ReadonlySet<HostId>;
}

/**
 * A pair of hosts changes its path when both have published the same wish and are up, so one whose agent is down keeps its traffic.
 * Until then a plain path is kept but never opened: neither old records nor a new host can bring one back.
 */
export const choosePaths = (facts: EncryptionFacts): Omit<Encryption, 'own'> => {
  const { isOn, own, peers, plainBefore, encryptedBefore, down } = facts;
  const isRequired = isOn || own?.isRequired === true;
  const plainPeers = new Set<HostId>();
  for (const [hostId, { wireguard }] of peers) {
    const isDown = down?.has(hostId);
    const isAgreed =
      own?.isRequired && wireguard?.isRequired && !(isDown && wireguard.hasPlainPath !== false);
    const isUnwanted = !isRequired && !wireguard?.isRequired && !(isDown && encryptedBefore?.has(hostId));
    if (isUnwanted || (!isAgreed && plainBefore.has(hostId))) plainPeers.add(hostId);
  }
  return {
    plainPeers,
    hasPlainLinks: !isRequired || plainPeers.size > 0,
    hasWireguard: own !== undefined && (isRequired || plainPeers.size < peers.size),
  };
};

export const planWireguard = ({ self, peers, encryption }: HostView): NamespacePlan[] => {
  const { own, hasWireguard } = encryption;
  if (!own || !hasWireguard) return [];
  const wireguard = {
    address: `${innerTunnelOf(self).address}/16`,
    port: own.port,
    privateKey: own.privateKey,
    publicKey: own.publicKey,
    peers: [...peers].flatMap(([hostId, { address, wireguard: peer }]) => {
      if (!peer) return [];
      return {
        publicKey: peer.publicKey,
        endpoint: `${address.includes(':') ? `[${address}]` : address}:${peer.port}`,
        allowedIps: `${innerTunnelOf(hostId).address}/128`,
      };
    }),
  };
  const sysctls = { 'ipv6/conf/default/disable_ipv6': 0, 'ipv6/conf/default/addr_gen_mode': 1 };
  return [
    {
      name: wireguardNamespace,
      subject: 'WireGuard',
      sysctls,
      links: [],
      entries: {},
      ruleset: '',
      wireguard,
    },
  ];
};
