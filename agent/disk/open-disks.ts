/** Puts replicated disks together. The simulator passes its own files and sockets. */

import { toHex } from '../base/bytes.ts';
import { orAbort } from '../base/or-abort.ts';
import { gate } from '../chunk/pacing/gate.ts';
import type { ContentStore, SingleChunks } from '../chunk/port.ts';
import type { Bulk, Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { KeyValue } from '../store/key-value.ts';
import { sub } from '../store/namespace.ts';
import type { Tables } from '../table/port.ts';
import { openCalls } from './calls.ts';
import { openCatalog } from './catalog.ts';
import type { Cipher } from './cipher.ts';
import { openExports } from './export/exports.ts';
import type { ReadImageChunk } from './image/chunk-cache.ts';
import { compactionsMax, type DiskSettings, defaultDiskSettings } from './limits.ts';
import { openAppends } from './log/append.ts';
import { openLogCopies, serveLogCopies } from './log/copies.ts';
import type { LogFiles } from './log/files.ts';
import type { Listen } from './nbd/port.ts';
import { claimKind } from './pack/inventory.ts';
import type { Hosts, Parts } from './parts.ts';
import type { Disks } from './port.ts';
import { startJanitor } from './reclaim/janitor.ts';
import { openRecords, type Segment } from './record.ts';
import { openStore } from './store.ts';
import { storedBytesByProject } from './usage.ts';

export interface DiskWorld {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly bulk: Bulk;
  readonly hosts: Hosts;
  readonly tables: Tables;
  readonly chunks: SingleChunks;
  readonly content: Pick<ContentStore, 'judgeBy'>;
  readonly keyValue: KeyValue;
  readonly cipher: Cipher;
  readonly logFiles: LogFiles;
  readonly readImageChunk: ReadImageChunk;
  readonly listen: Listen;
}

export interface OpenDisks extends Disks {
  /** One sentence for each disk that needs an operator's attention. */
  problems(): string[];
  /** Resolves when no log of this host's disks has a copy on a host that matches, or a smaller quorum than the layout. */
  moveLogsFrom(matches: Hosts['isLeaving'], signal: AbortSignal): Promise<void>;
  /** By project. It reads the record of every disk. */
  storedBytes(signal: AbortSignal): Promise<Map<string, number>>;
  /** Guests keep running. Their exports resume at the next start. */
  stop(): Promise<void>;
}

const storeIdOf = async ({ runtime, keyValue }: DiskWorld): Promise<string> => {
  const [store, key] = [sub(keyValue, 'store'), Buffer.from('id')];
  const known = store.get(key);
  if (known) return toHex(known);
  const id = runtime.chance.bytes(8);
  await store.transact((writer) => writer.put(key, id));
  return toHex(id);
};

export const openDisks = async (
  world: DiskWorld,
  settings: DiskSettings = defaultDiskSettings,
): Promise<OpenDisks> => {
  const { hosts, cipher, listen } = world;
  const runtime = { ...world.runtime, log: world.runtime.log.with({ part: 'disk' }) };
  const stop = new AbortController();
  const records = openRecords(world.tables);
  const calls = openCalls(world.rpc);
  const copies = openLogCopies(runtime, world.logFiles, await storeIdOf(world));
  const parts: Parts = {
    runtime,
    settings,
    hosts,
    cipher,
    records,
    calls,
    copies,
    append: openAppends({ calls, copies, bulk: world.bulk }, settings.bulkBytesMin),
    store: openStore({ ...world, records }, stop.signal),
    compactions: gate(compactionsMax),
    recoveries: gate(compactionsMax),
    stopping: stop.signal,
  };
  serveLogCopies(calls, copies);
  world.content.judgeBy(claimKind, parts.store.inventory.judge);
  const {
    writers,
    stop: stopExports,
    ...exports
  } = await openExports(parts, {
    store: sub(world.keyValue, 'exports'),
    listen,
    released: (diskId) => janitor.poke(diskId),
  });
  const logs = () => writers().map(({ log }) => log);
  const janitor = startJanitor(parts, logs);

  return {
    ...openCatalog(parts, janitor.poke),
    ...exports,
    problems: () => [
      ...exports
        .exports()
        .filter(({ state }) => state === 'stalled' || state === 'full')
        .map(
          ({ diskId, writer, state, reason }) =>
            `disk ${diskId} of ${writer.id} is ${state === 'full' ? 'paused' : state}. ${reason}`,
        ),
      ...janitor.problems(),
    ],
    storedBytes: (signal) =>
      storedBytesByProject(parts.runtime.timers, records, parts.store.inventory, signal),
    async moveLogsFrom(matches, signal) {
      const mustMove = (diskId: string, { copies, quorum }: Segment): boolean =>
        quorum < parts.hosts.placement(diskId).quorum ||
        copies.slice(1).some(({ hostId }) => matches(hostId));
      for (const log of logs())
        while (log.segments.some(({ segment }) => mustMove(log.latest().id, segment)))
          await orAbort(log.checkpoint(true), signal);
    },
    async stop() {
      await stopExports();
      stop.abort();
      await janitor.stop();
    },
  };
};
