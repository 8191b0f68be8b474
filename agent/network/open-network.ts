/** The Network service: one store of records, used by the API, by Compute and by this host's data plane. */

import type { CheckResult } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import { minuteMs } from '../../proto/units.ts';
import { type TopologySource, withoutPortsTopic } from '../fabric/spec/topology.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import type { Gossip } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import type { Tables } from '../table/port.ts';
import { ownShards } from '../table/transaction/own-shards.ts';
import { openStore } from './model/store.ts';
import type { Network } from './port.ts';
import { draftPorts } from './restore/draft-ports.ts';
import { findAddressClashes, findUserOf } from './service/address-clashes.ts';
import { openFloatingIps } from './service/floating-ips.ts';
import { withHostList } from './service/host-list.ts';
import { offeredNetworks } from './service/offered-networks.ts';
import { openSecurityGroups } from './service/security-groups.ts';
import { openServerPorts } from './service/server-ports.ts';
import { startSweeper } from './service/sweeper.ts';
import type { Store } from './store/port.ts';

interface NetworkParts {
  readonly runtime: Runtime;
  readonly tables: Tables;
  readonly gossip: Gossip;
  readonly members: Members;
  readonly formats: Formats;
  isOverlayEncrypted?(): boolean;
}

export interface NetworkService extends Network {
  readonly store: Store;
  readonly onChange: TopologySource['onChange'];
  findings(): readonly CheckResult[];
  /** Names the floating IP, router or port that has the address on a flat or VLAN network. */
  userOf(address: string): Promise<string | undefined>;
  /** Starts the background work, once the tables can be read. */
  start(): void;
  stop(): Promise<void>;
}

const changeTopic = 'network.changed';

export const openNetwork = ({
  runtime,
  tables,
  gossip,
  members,
  formats,
  isOverlayEncrypted,
}: NetworkParts): NetworkService => {
  const listeners = new Set<(ids: readonly string[]) => void>();
  const notify = (ids: readonly string[]): void => {
    for (const listener of listeners) listener(ids);
  };
  gossip.subscribe(changeTopic, (from, ids) => {
    if (from !== members.self && Array.isArray(ids)) notify(ids.filter((id) => typeof id === 'string'));
  });
  const stored = openStore({
    runtime,
    tables,
    checkWritable: () => formats.require('networks', 'change network resources'),
    announce(ids) {
      if (ids.length === 0) return;
      gossip.publish(changeTopic, formats.has('portsTopics') ? ids : ids.map(withoutPortsTopic));
      notify(ids);
    },
  });
  const onChange: TopologySource['onChange'] = (listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  const store = withHostList(stored, members, onChange);
  let sweeper: Reconciler | undefined;
  let clashWatch: Reconciler | undefined;
  let clashes: readonly CheckResult[] = [];
  const findClashes = async (): Promise<void> => {
    clashes = ownShards(members).length > 0 ? await findAddressClashes(store.reader(), members) : [];
  };
  onChange((ids) => {
    if (clashWatch && ids.some((id) => members.get(id as HostId))) clashWatch.poke();
  });

  return {
    store,
    ports: openServerPorts(store, () => ownShards(members), isOverlayEncrypted),
    draftPorts: (draft) => draftPorts(draft, store.reader()),
    securityGroups: openSecurityGroups(store),
    floatingIps: openFloatingIps(store),
    networks: ({ projectId }) => offeredNetworks(store.reader(), projectId),
    onChange,
    findings: () => clashes,
    userOf: (address) => findUserOf(store.reader(), address),
    start() {
      clashWatch ??= startReconciler(
        { runtime, reconcile: findClashes },
        { name: 'address clashes', periodMs: minuteMs },
      );
      sweeper ??= startSweeper(runtime, members, store, formats);
    },
    async stop() {
      await Promise.all([sweeper?.stop(), clashWatch?.stop()]);
    },
  };
};
