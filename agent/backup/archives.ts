/** Connects the archive at each target to the cluster's tables. */
import { secondMs } from '../../proto/units.ts';
import { boundedMap } from '../base/bounded-map.ts';
import { type Gate, gate } from '../chunk/pacing/gate.ts';
import type { Runtime } from '../runtime/ports.ts';
import type { Tables } from '../table/port.ts';
import { openBandwidth, type Pace } from './archive/bandwidth.ts';
import { findLost, type OwnFolder } from './archive/find-lost.ts';
import { uploadsMax } from './archive/limits.ts';
import { checkMarker, repairMarker } from './archive/marker.ts';
import { archiveIn } from './archive/open-archive.ts';
import { prune } from './archive/prune.ts';
import { type SealedStore, sealedStore } from './archive/sealed-store.ts';
import { openSentIndexes, type SentIndex } from './archive/sent-index.ts';
import { openWriter } from './archive/writer.ts';
import { type Checks, withCommit, withDamage } from './checks.ts';
import type { Archives, Target, Targets } from './port.ts';
import { targetIdleMs, throttledMsMax } from './target/limits.ts';
import { openStore } from './target/open-store.ts';
import type { TargetStore } from './target/port.ts';

const linksMax = 32;
/** A run has a writer for each server. They share one look at the marker, and at a changed bandwidth limit. */
const freshMs = 5 * secondMs;

/** What all work of this host on one target shares. */
interface Link {
  /** By how long they wait for a target that throttles. */
  readonly stores: Map<number, TargetStore>;
  readonly uploads: Gate;
  readonly pace: Pace;
  checkedAtMs: number;
  limit?: { readonly bytesPerSecond: number | null; readonly readAtMs: number } | undefined;
}

export interface OwnArchives extends Archives {
  indexOf(targetId: string): SentIndex;
  /** Waits until the target's bandwidth limit allows so many bytes. */
  pace(target: Target, bytes: number, signal: AbortSignal): Promise<void>;
  /** Deletes the rows of a target that was removed. */
  forget(targetId: string, signal: AbortSignal): Promise<void>;
}

export const openArchives = (parts: {
  readonly runtime: Runtime;
  readonly tables: Tables;
  readonly clusterId: string;
  readonly targets: Pick<Targets, 'get'>;
  readonly checks: Checks;
}): OwnArchives => {
  const { runtime, tables, clusterId, targets, checks } = parts;
  const { clock } = runtime;
  const indexOf = openSentIndexes(tables);
  const bandwidth = openBandwidth(runtime, tables);
  const links = boundedMap<string, Link>(linksMax);

  const linkOf = (target: Target): Link => {
    const { id, url, endpoint, region, credentials, caCertificate, key } = target;
    const name = JSON.stringify([id, url, endpoint, region, credentials, caCertificate, key]);
    const link = links.get(name) ?? {
      stores: new Map(),
      uploads: gate(uploadsMax),
      pace: bandwidth.paceOf(id),
      checkedAtMs: Number.NEGATIVE_INFINITY,
    };
    links.set(name, link);
    return link;
  };

  const plainStoreOf = (target: Target, throttledMs: number): TargetStore => {
    const { stores } = linkOf(target);
    const store = stores.get(throttledMs) ?? openStore(clock, target, targetIdleMs, throttledMs);
    stores.set(throttledMs, store);
    return store;
  };

  const storeOf = async (
    target: Target,
    signal: AbortSignal,
    { trustedMs = 0, throttledMs = 0 } = {},
  ): Promise<SealedStore> => {
    const store = plainStoreOf(target, throttledMs);
    const link = linkOf(target);
    if (link.limit?.bytesPerSecond !== target.bytesPerSecond) link.limit = undefined;
    if (clock.monotonicMs() - link.checkedAtMs >= trustedMs) {
      await checkMarker(store, target.key, signal);
      link.checkedAtMs = clock.monotonicMs();
    }
    return sealedStore(store, target.key);
  };

  const folderOf = async (target: Target, signal: AbortSignal): Promise<OwnFolder> => ({
    runtime,
    clusterId,
    store: await storeOf(target, signal, { throttledMs: throttledMsMax }),
    index: indexOf(target.id),
    async foundDamage(backupId, error) {
      const nowMs = clock.wallMs();
      await checks.change(target.id, (check) =>
        check.damagedIds?.includes(backupId) ? check : withDamage(check, backupId, error, nowMs),
      );
    },
  });

  const pace: OwnArchives['pace'] = async (target, bytes, signal) => {
    const link = linkOf(target);
    if (!link.limit || clock.monotonicMs() - link.limit.readAtMs > freshMs) {
      const { bytesPerSecond } = (await targets.get(target.name)) ?? target;
      link.limit = { bytesPerSecond, readAtMs: clock.monotonicMs() };
    }
    await link.pace(link.limit.bytesPerSecond, bytes, signal);
  };

  return {
    indexOf,
    pace,
    open: async (target, signal = new AbortController().signal, throttledMs = 0) =>
      archiveIn(runtime, await storeOf(target, signal, { throttledMs })),
    writer: async (target, signal) =>
      openWriter(
        {
          store: await storeOf(target, signal, { trustedMs: freshMs }),
          index: indexOf(target.id),
          clusterId,
          uploads: linkOf(target).uploads,
          pace: (bytes, inner) => pace(target, bytes, inner),
          committed: async (manifest) =>
            void (await checks.change(target.id, (check) => withCommit(check, manifest))),
        },
        signal,
      ),
    damageFoundAtMs: async (target) => (await checks.get(target.id)).damageFoundAtMs ?? 0,
    async checkObjects(target, signal) {
      await repairMarker(plainStoreOf(target, throttledMsMax), target.key, signal);
      await findLost(await folderOf(target, signal), signal);
    },
    async prune(target, options) {
      const { damagedIds = [], newestId } = await checks.get(target.id);
      const folder = await folderOf(target, options.signal);
      return prune({ ...folder, retention: target.retention, damagedIds, newestId }, options);
    },
    async forget(targetId, signal) {
      await indexOf(targetId).forgetAll(signal);
      await bandwidth.forget(targetId);
      await checks.delete(targetId);
    },
  };
};
