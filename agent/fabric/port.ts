/** This host's data plane, as Compute uses it. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { PortRef, PortSpec } from './spec/topology.ts';

/** Guests reach DHCP, DNS and the metadata service here, on every network. */
export const serviceAddress = '169.254.169.254';

export type PortDevice =
  /** A persistent tap device that the user `uid` may open by name. One with `isMultiQueue` opens only as such. */
  | { readonly kind: 'tap'; readonly uid: number; readonly isMultiQueue?: true }
  /** A veth pair whose other end, `peerName`, the caller moves into a network namespace of its own. */
  | { readonly kind: 'veth'; readonly peerName: string };

/** Rates are in bytes a second. */
export interface RateLimit {
  readonly averageBytes: number;
  /** The rate during a burst, at least the average. Absent: as fast as the link goes. */
  readonly peakBytes?: number;
  /** How much may pass beyond the average after a pause. */
  readonly burstBytes?: number;
}

/** As the guest sees it: `inbound` is what it receives. */
export interface Bandwidth {
  readonly inbound?: RateLimit;
  readonly outbound?: RateLimit;
}

/** `port` is the caller's port; the data plane guarantees that no other guest can send from its address. */
export type MetadataHandler = (port: PortSpec, request: IncomingMessage, response: ServerResponse) => void;

export interface Fabric {
  /**
   * The path, for `nsenter --net=`, of the network namespace that holds the taps. It has no IP address. A machine
   * runs in it to open its taps. The path may change, so ask before each start. On a host without ports it lasts
   * only a few seconds while nothing runs in it, or as long as `starting` is not aborted.
   */
  namespace(starting?: AbortSignal): Promise<string>;
  /**
   * Wires up a port that is bound or moving to this host. When it resolves, its security groups and `bandwidth` are in
   * force and DHCP answers. Idempotent, and remembered across restarts. Throws NOT_FOUND if the port is not bound
   * here. Another device, or limits in other directions, replace the link: no machine may have it open then.
   */
  plug(port: PortRef, device: PortDevice, bandwidth?: Bandwidth): Promise<{ readonly linkName: string }>;
  /** Idempotent. A port that is deleted or unbound is also unplugged without this call. */
  unplug(portId: string): Promise<void>;
  /**
   * Lets these ports pass traffic for `remainingMs` more, and then none until the next call, even if the agent dies.
   * Each call replaces the last, so `fence([], 0)` lifts the fence. The ports need not be plugged yet.
   */
  fence(portIds: readonly string[], remainingMs: number): Promise<void>;
  /** Throws unless this host can build its switch, and run the programs that a port needs. */
  check(): Promise<void>;
  serveMetadata(handler: MetadataHandler): void;
  /** Whether the guest of a plugged port answers ARP or on a TCP port, whatever its security groups. Throws if it cannot ask. */
  probe(portId: string, what: number | 'arp'): Promise<boolean>;
  /** What this host's load balancers take, which servers cannot have. */
  balancerMemoryBytes(): number;
}

/** As in Neutron. A link name has at most 15 characters. */
export const tapName = (portId: string): string => `tap${portId.slice(0, 11)}`;
