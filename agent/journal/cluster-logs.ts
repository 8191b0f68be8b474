/**
 * All logs of the cluster, for a reader on this host. It asks every reachable host what it has, so it also finds the
 * logs of removed hosts and those that are on their way to new holders.
 */
import type { ClusterId, HostId } from '../../proto/ids.ts';
import type { LogCopy } from '../../proto/message/journal.ts';
import { mapLimit } from '../base/map-limit.ts';
import type { Members } from '../membership/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { indexAgeMsMax, indexAgePerHostMs, indexesAtOnceMax } from './limits.ts';
import { isLogName, logId } from './log.ts';
import type { LogCalls } from './log-calls.ts';
import type { LogSet } from './log-set.ts';
import type { ReadableLog } from './merge.ts';
import { type RemoteLog, remoteLog, type Source } from './remote-log.ts';

export interface ClusterLogs {
  /** Runs `read` over all logs. If a log's sources all fail, it runs again without them. */
  withAll<T>(read: (logs: readonly ReadableLog[]) => Promise<T>): Promise<T>;
  /** Frees the memory, unless somebody has read lately. */
  forgetIfIdle(): void;
}

export const openClusterLogs = (
  world: {
    readonly runtime: Pick<Runtime, 'clock' | 'log'>;
    readonly members: Members;
    readonly logs: LogSet;
    readonly calls: LogCalls;
  },
  clusterId: ClusterId,
): ClusterLogs => {
  const { members, logs, calls } = world;
  const { clock, log } = world.runtime;
  let indexes = new Map<HostId, readonly LogCopy[]>();
  let remotes = new Map<string, RemoteLog>();
  let askedAtMs = Number.NEGATIVE_INFINITY;
  let asking: Promise<void> | undefined;

  const failed = (host: HostId, error: unknown): void => {
    indexes.delete(host);
    log.debug('journal not read', { host, error });
  };

  const askAll = async (hosts: readonly HostId[]): Promise<void> => {
    const answers = new Map<HostId, readonly LogCopy[]>();
    await mapLimit(hosts, indexesAtOnceMax, (host) =>
      calls.index(host).then(
        (copies) => void answers.set(host, copies),
        (error) => failed(host, error),
      ),
    );
    const before = remotes;
    remotes = new Map();
    for (const { name } of [...answers.values()].flat()) {
      const id = logId(name);
      const known = remotes.get(id) ?? before.get(id);
      if (known || isLogName(clusterId, name))
        remotes.set(id, known ?? remoteLog({ log, calls, failed }, name));
    }
    indexes = answers;
    askedAtMs = clock.monotonicMs();
  };

  const refresh = async (): Promise<void> => {
    const hosts = members
      .list()
      .map(({ hostId }) => hostId)
      .filter((host) => host !== members.self && members.isReachable(host));
    if (clock.monotonicMs() - askedAtMs < Math.min(hosts.length * indexAgePerHostMs, indexAgeMsMax)) return;
    asking ??= askAll(hosts).finally(() => {
      asking = undefined;
    });
    await asking;
  };

  const all = (): ReadableLog[] => {
    const sources = new Map<string, Source[]>();
    for (const [host, copies] of indexes)
      for (const { name, blocks } of copies) {
        const [id, source] = [logId(name), { host, blocks }];
        const others = sources.get(id) ?? [];
        // The author comes last: if it has rewritten its log, the copies still have the first version.
        sources.set(id, host === name.host ? [...others, source] : [source, ...others]);
      }
    const found = new Map<string, ReadableLog>(logs.list().map((local) => [local.id, local]));
    for (const [id, remote] of remotes) {
      const own = sources.get(id);
      if (own) found.set(id, remote.from(logs.get(id), own));
    }
    return [...found.values()];
  };

  return {
    async withAll(read) {
      await refresh();
      for (;;) {
        const [used, hosts] = [indexes, indexes.size];
        try {
          return await read(all());
        } catch (error) {
          if (indexes === used && indexes.size === hosts) throw error;
        }
      }
    },
    forgetIfIdle() {
      if (asking || clock.monotonicMs() - askedAtMs < 2 * indexAgeMsMax) return;
      indexes = new Map();
      remotes = new Map();
    },
  };
};
