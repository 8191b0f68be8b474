/**
 * `network.json`: the ports plugged on this host and the records last read for them. With it a restarted agent keeps
 * the data plane as it is, also while the records have no quorum.
 */

import { join } from 'node:path';
import { hasCode } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../base/checked-json.ts';
import { type Files, systemFiles } from '../base/files.ts';
import type { Log } from '../runtime/ports.ts';
import type { Indexes } from './plan/indexes.ts';
import type { BridgeCrossing } from './plan/paths.ts';
import type { Bandwidth, PortDevice } from './port.ts';
import type { NetworkHost, PortRef, PortSpec, Topology } from './spec/topology.ts';

export interface FabricState {
  readonly version: 1;
  /** By port id. */
  readonly plugs: Record<string, PortRef & { readonly device: PortDevice; readonly bandwidth?: Bandwidth }>;
  /** By the id of the network that each was read for. The one read last comes last. */
  readonly topologies: Record<string, Topology>;
  /** By the id of their external network. */
  readonly snatPorts: Record<string, PortSpec>;
  hosts: readonly NetworkHost[];
  /** The paths of the last plan, which a change of `encryptOverlay` may have to keep. */
  plainPeers: readonly HostId[];
  encryptedPeers: readonly HostId[];
  /** The networks of the load balancers for which this host answers or stands by. */
  dutyNetworkIds: readonly string[];
  /** The subnets in which it may have a source port. */
  sourceSubnetIds: readonly string[];
  /** By load balancer, for the time until a restarted agent's monitors have started. */
  readonly failedUdpMembers: Record<string, readonly string[]>;
  indexes: Indexes;
  /** Those of the last plan, for `shoal doctor`. */
  crossings?: readonly BridgeCrossing[];
}

export const emptyState = (): FabricState => ({
  version: 1,
  plugs: {},
  topologies: {},
  snatPorts: {},
  hosts: [],
  plainPeers: [],
  encryptedPeers: [],
  dutyNetworkIds: [],
  sourceSubnetIds: [],
  failedUdpMembers: {},
  indexes: { byKey: {}, last: 0 },
});

/** While this host was off, others have taken over its load balancers. It must not draw their traffic back. */
export const forgetBalancers = (state: FabricState, self: HostId): void => {
  const unplaced = (port: PortSpec): PortSpec =>
    port.balancerRole === 'vip' && port.hostId === self ? { ...port, hostId: null } : port;
  for (const [id, topology] of Object.entries(state.topologies)) {
    const networks = topology.networks.map((network) => ({ ...network, ports: network.ports.map(unplaced) }));
    state.topologies[id] = { ...topology, networks, balancers: [] };
  }
};

const fileIn = (directory: string): string => join(directory, 'network.json');

/** A file that cannot be read is there too. */
export const hasState = (directory: string, files: Pick<Files, 'read'> = systemFiles): Promise<boolean> =>
  files.read(fileIn(directory)).then(
    (stored) => stored !== undefined,
    () => true,
  );

/** `save` writes only after a change or over a damaged file, and must not be called twice at once. */
export const openState = async (
  log: Log,
  directory: string,
  files: Pick<Files, 'read' | 'write'> = systemFiles,
): Promise<{
  readonly state: FabricState;
  save(): Promise<void>;
  distrust(): void;
  isLost(): Promise<boolean>;
}> => {
  const file = fileIn(directory);
  let state = emptyState();
  let [isDamaged, isStored] = [false, false];
  try {
    const stored = await files.read(file);
    isStored = stored !== undefined;
    if (stored) state = { ...state, ...(decodeCheckedJson(stored) as Partial<FabricState>) };
  } catch (error) {
    isDamaged = hasCode(error, 'DAMAGED');
    log.warn('cannot read the network state; hard-reboot the servers of this host to plug them again', {
      file,
      error,
    });
  }
  let saved = isDamaged ? undefined : encodeCheckedJson(state);
  return {
    state,
    /** The next save writes, even if nothing has changed. */
    distrust() {
      saved = undefined;
    },
    async save() {
      const text = encodeCheckedJson(state);
      if (text === saved) return;
      await files.write(file, text, { mode: 0o600 });
      [saved, isStored] = [text, true];
    },
    /** If so, the next `save` writes the file again. */
    async isLost() {
      if (!isStored || (await files.read(file))) return false;
      saved = undefined;
      return true;
    },
  };
};
