/** This host's copy of all hosts' records, for reads outside transactions and for `recentHosts`. While none changes, its cost does not depend on their number. */
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import { coalesce } from '../../base/coalesce.ts';
import { serial } from '../../base/serial.ts';
import type { NetworkHost, TopologySource } from '../../fabric/spec/topology.ts';
import { watchRecord } from '../../membership/bulletin.ts';
import type { Members } from '../../membership/port.ts';
import { digestHosts, getHost, type HostsCopy, listHosts } from '../model/hosts.ts';
import type { Reader, Store } from '../store/port.ts';

/** The copy is at most this old, if an announcement was lost. */
const periodMs = 5 * secondMs;
/** A listing is cheaper than reading more than this one by one. */
const announcedMax = 16;

type Hosts = readonly NetworkHost[];

const sorted = (hosts: Hosts): Hosts => hosts.toSorted((a, b) => (a.hostId < b.hostId ? -1 : 1));

/** Call it before others listen to `onChange`. */
export const withHostList = (
  store: Store,
  members: Pick<Members, 'get' | 'watchRecord'>,
  onChange: TopologySource['onChange'],
): Store => {
  // The bulletin and the callers each wait at most once.
  const turns = serial('the list of hosts', 2);
  const announced = new Set<HostId>();
  let copy: Hosts | undefined;
  /** Of the stored rows, from before the copy was listed. */
  let listedDigest: string | undefined;
  /** The copy before the last announcements, which the last bulletin may still be about. */
  let earlier: Hosts | undefined;

  onChange((ids) => {
    for (const id of ids as readonly HostId[])
      if (members.get(id) || copy?.some(({ hostId }) => hostId === id)) announced.add(id);
  });

  const readAll = async (): Promise<Hosts> => {
    const digest = await digestHosts(store);
    if (!copy || !digest || digest !== listedDigest) copy = sorted(await listHosts(store.reader()));
    listedDigest = digest;
    return copy;
  };
  const watch = watchRecord(members, { name: 'hosts', periodMs, read: () => turns.run(readAll) });

  const read = async (): Promise<Hosts> => {
    const [ids, before] = [[...announced], earlier];
    announced.clear();
    earlier = undefined;
    if (ids.length > 0) listedDigest = undefined;
    if (!copy || ids.length > announcedMax) return readAll();
    if (watch.restMs(copy) > 0) earlier = ids.length > 0 ? copy : undefined;
    else if (!before || watch.restMs(before) === 0) return readAll();
    if (ids.length === 0) return copy;
    const found = await Promise.all(ids.map(async (id) => (await getHost(store.reader(), id)) ?? []));
    copy = sorted([...copy.filter(({ hostId }) => !ids.includes(hostId)), ...found.flat()]);
    return copy;
  };
  const shared = coalesce<void, Hosts>(() => turns.run(read));
  const readOnce = (): Required<HostsCopy> => {
    let hosts: Promise<Hosts> | undefined;
    return { recentHosts: () => (hosts ??= shared()) };
  };
  return {
    ...store,
    transact: (queue, work) => store.transact(queue, (tx) => work(Object.assign(tx, readOnce()))),
    reader() {
      const reader = store.reader();
      const { recentHosts } = readOnce();
      const list: Reader['list'] = async <Value>(table: string, partitionKey: string) => {
        if (table !== 'host') return reader.list<Value>(table, partitionKey);
        return [...(await recentHosts())] as Value[];
      };
      return { ...reader, list };
    },
  };
};
