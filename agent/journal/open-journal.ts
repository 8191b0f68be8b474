/**
 * The signed event log of the cluster: this host's own hypercore and copies of other hosts', in `journal/` of the data
 * directory. Copies travel on the hyperswarm connections of `peer`.
 *
 * Up to three hosts, and below format 4, every host copies every log and reads locally. Otherwise `sharding.ts`
 * keeps each log on three hosts, and a read merges the logs of all hosts.
 */
import { join } from 'node:path';
import Hypercore from 'hypercore';
import type { SwarmConnection } from 'hyperswarm';
import { ShoalError } from '../../proto/error.ts';
import type { ClusterId, HostId } from '../../proto/ids.ts';
import type { LogName } from '../../proto/message/journal.ts';
import { dayMs } from '../../proto/units.ts';
import type { Discovery } from '../peer/discovery/discovery.ts';
import type { HostKey } from '../peer/host-key.ts';
import type { Rpc } from '../peer/port.ts';
import type { Roster } from '../peer/roster/roster.ts';
import { agreedMs, noteDeleted } from '../runtime/deletion.ts';
import type { Runtime } from '../runtime/ports.ts';
import { openIntake } from './intake.ts';
import {
  connectionFarewellMs,
  copySyncMs,
  exchangeMs,
  overflowLogBytesDefault,
  readEventsMax,
  retentionDaysDefault,
} from './limits.ts';
import { logId } from './log.ts';
import { checkLogNames, openLogSet } from './log-set.ts';
import { type MergedPage, type ReadableLog, readAfter, readNewest } from './merge.ts';
import type { Journal } from './port.ts';
import { restoreSetAside } from './set-aside.ts';
import { type JournalCluster, openSharding, type Sharding } from './sharding.ts';

export interface OpenJournal extends Journal {
  /** Resolves when everything appended so far is on disk. */
  flush(): Promise<void>;
  /** Deletes the events past their retention. It also runs by itself. */
  expire(): Promise<void>;
  stop(): Promise<void>;
}

/** Throws DISK_FULL, and nothing for what it finds in the directory: a journal that cannot be read is set aside. */
export const openJournal = async (
  world: {
    readonly runtime: Runtime;
    readonly key: HostKey;
    readonly rpc: Rpc;
    readonly roster: Roster;
    /** Absent: the journal is kept here only. */
    readonly discovery: Discovery | undefined;
    /** Absent: every host holds every log. */
    readonly cluster?: JournalCluster;
    /** While it is, events beyond their budget are only counted. */
    readonly isDiskFull?: () => boolean;
  },
  settings: {
    readonly directory: string;
    readonly clusterId: ClusterId;
    /** 0 keeps everything. */
    readonly retentionDays?: () => number | undefined;
    readonly overflowLogBytes?: number;
  },
): Promise<OpenJournal> => {
  const { discovery, key, roster, rpc } = world;
  const { chance, clock, timers } = world.runtime;
  const log = world.runtime.log.with({ part: 'journal' });
  const connections = new Map<SwarmConnection, HostId>();
  const rewritten = new Set<string>();
  let stopped = false;
  let sharding: Sharding | undefined;
  const directory = join(settings.directory, 'journal');
  let cancelCopySync: (() => void) | undefined;

  const sync = (): Promise<void> =>
    logs.sync().catch((error: unknown) => log.error('journal not synced', { error }));
  const syncCopiesSoon = (): void => {
    cancelCopySync ??= timers.after(copySyncMs, () => {
      cancelCopySync = undefined;
      void sync();
    });
  };

  const logs = await openLogSet(
    {
      clock,
      log,
      key,
      opened: (one) => {
        one.core.on('download', syncCopiesSoon);
        for (const connection of connections.keys()) one.replicate(connection);
      },
      deleted({ host, epoch }, why) {
        // The author reports it, for as long as it belongs to the cluster.
        if (host !== key.hostId && roster.has(host as HostId)) return;
        noteDeleted(world.runtime, why === 'age' ? 'journal.expire' : 'journal.trim', logId({ host, epoch }));
      },
      changed: () => {
        sharding?.offerSoon();
        for (const hostId of connections.values()) exchange(hostId);
      },
    },
    {
      directory,
      clusterId: settings.clusterId,
      overflowLogBytes: settings.overflowLogBytes ?? overflowLogBytesDefault,
      retention() {
        const nowMs = agreedMs(clock);
        const days = nowMs === undefined ? 0 : (settings.retentionDays?.() ?? retentionDaysDefault);
        return { nowMs: nowMs ?? 0, keepMs: days * dayMs || Number.POSITIVE_INFINITY };
      },
    },
  );
  if (roster.list().every(({ hostId }) => hostId === key.hostId))
    await restoreSetAside({ log, key, logs }, directory);
  const intake = openIntake({
    clock,
    log,
    timers,
    logs,
    sync,
    formats: world.cluster?.formats,
    isDiskFull: world.isDiskFull,
  });

  const names = (): readonly LogName[] => logs.list().map((one) => one.name);
  const connect = (): void =>
    discovery?.connectTo((host) => !stopped && (sharding?.wantsConnection(host) ?? true));
  if (world.cluster) {
    const runtime = { ...world.runtime, log };
    sharding = openSharding(
      { ...world.cluster, runtime, rpc, roster, logs, partnersChanged: connect },
      settings.clusterId,
    );
  }
  const adopt = (offered: unknown): Promise<void> => {
    const checked = checkLogNames(offered);
    return sharding?.adopt(checked) ?? logs.adopt(checked.filter(({ host }) => roster.has(host as HostId)));
  };
  // Both sides tell what they hold, so of two agents that start together the later one tells enough for both.
  rpc.handle('journal.logs', async (_from, body) => {
    await adopt(body);
    return names();
  });
  function exchange(hostId: HostId): void {
    if (sharding?.isOn()) return;
    rpc
      .request(hostId, 'journal.logs', names())
      .then(adopt)
      .catch((thrown) => log.debug('logs not exchanged', { host: hostId, error: thrown }));
  }

  connect();
  discovery?.onConnection((hostId, connection) => {
    if (stopped) return;
    connections.set(connection, hostId);
    connection.once('close', () => connections.delete(connection));
    Hypercore.createProtocolStream(connection, {
      // The other side may have learned of a log after this one has offered it.
      ondiscoverykey(discoveryKey) {
        const wanted = Buffer.from(discoveryKey).toString('hex');
        for (const one of logs.list()) if (one.discoveryKey === wanted) one.replicate(connection);
      },
    });
    for (const one of logs.list()) one.replicate(connection);
    exchange(hostId);
  });

  /** A peer that holds a higher fork was given a rewritten history by the log's owner. Copies here keep the first. */
  const checkForks = (): void => {
    for (const { core, id, name } of logs.list())
      if (!rewritten.has(id) && core.peers.some((peer) => peer.remoteFork > core.fork)) {
        rewritten.add(id);
        log.error('journal history was rewritten', {
          host: name.host,
          epoch: name.epoch,
          length: core.length,
        });
      }
  };

  const expire = (): Promise<void> => logs.expire((host) => roster.has(host as HostId));

  const read: Journal['read'] = async (options) => {
    const { after, before, limit } = options;
    if (!Number.isInteger(limit) || limit < 1 || limit > readEventsMax)
      throw new ShoalError('BAD_REQUEST', `Cannot read ${limit} events: ask for 1 to ${readEventsMax}`);
    const merge = (all: readonly ReadableLog[]): Promise<MergedPage> =>
      after ? readAfter(all, after, limit) : readNewest(all, limit, before);
    const held = logs.list();
    try {
      return await (sharding?.isOn() ? sharding.withAll(merge) : merge(held));
    } catch (thrown) {
      if (held.every((one) => logs.list().includes(one))) throw thrown;
      // A log was deleted here while it was read.
      return read(options);
    }
  };

  let stopTimer: () => void = () => {};
  const again = (): void => {
    stopTimer = timers.after(exchangeMs * (0.5 + chance.random()), () => {
      checkForks();
      intake.tick();
      expire().catch((error) => log.error('old journal events not deleted', { error }));
      const hosts = [...connections.values()];
      const hostId = hosts[Math.floor(chance.random() * hosts.length)];
      if (hostId) exchange(hostId);
      again();
    });
  };
  again();

  return {
    append: intake.append,
    read,
    expire,
    flush: intake.flush,
    async stop() {
      stopTimer();
      sharding?.stop();
      stopped = true;
      await intake.flush();
      // What still arrives would be written into a closed store.
      for (const connection of connections.keys()) connection.destroy();
      await timers.sleep(connectionFarewellMs);
      await logs.close();
      cancelCopySync?.();
    },
  };
};
