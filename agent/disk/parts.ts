/** What the modules of a disk work with. */

import type { HostId } from '../../proto/ids.ts';
import type { Gate } from '../chunk/pacing/gate.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Calls } from './calls.ts';
import type { Cipher } from './cipher.ts';
import type { DiskSettings } from './limits.ts';
import type { Records } from './record.ts';
import type { Spread } from './spread.ts';
import type { Store } from './store.ts';

/** The cluster's hosts, as this one sees them now. */
export interface Hosts {
  readonly self: HostId;
  /** Those on the roster. */
  all(): readonly HostId[];
  /** The other hosts that could keep a log of this disk, best first, and how many copies it needs. */
  placement(diskId: string): {
    readonly others: readonly HostId[];
    readonly copies: number;
    readonly quorum: number;
  };
  /** Undefined in a disk process whose agent is of a release before 0.12.0. */
  spread(): Spread | undefined;
  isReachable(host: HostId): boolean;
  /** Out of the newest layout. A drained host that keeps its replica is not. */
  isLeaving(host: HostId): boolean;
  /** Taken off the roster, so it will never answer again. False for a host that this one has never heard of. */
  isRemoved(host: HostId): boolean;
  /** So many are down to their reserve that disks take no writes. */
  areFull(): boolean;
  /** Whether this host does the periodic work for that key. For a moment two hosts may, or none. */
  leads(key: string): boolean;
}

/** As the agent sees them. */
export interface AgentHosts extends Hosts {
  removed(): readonly HostId[];
  /** While this stays the same, so do the placement of every disk, the spread, and which hosts are reachable or leaving. */
  placementBasis(): string;
}

/** The agent and each disk process have their own. */
export interface Parts {
  readonly runtime: Runtime;
  readonly settings: DiskSettings;
  readonly hosts: Hosts;
  readonly calls: Calls;
  readonly records: Records;
  readonly store: Store;
  readonly cipher: Cipher;
  /** These two bound the memory of all disks together. */
  readonly compactions: Gate;
  readonly recoveries: Gate;
  /** Aborts when this process stops. */
  readonly stopping: AbortSignal;
}
