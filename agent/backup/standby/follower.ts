/** The worker's job outside a promotion: fetches the newest backup, drops old ones and frees their chunks. */
import { isDeepStrictEqual } from 'node:util';
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import { minuteMs } from '../../../proto/units.ts';
import type { RestoreDraft } from '../../flow/restore-draft.ts';
import type { Formats } from '../../membership/formats.ts';
import { type PortableKeys, partingOf } from '../../peer/keys/portable-keys.ts';
import { hasPassed } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Archive, Manifest } from '../archive/port.ts';
import { isBucketChosen, type Target } from '../port.ts';
import type { SavedRow } from '../records/port.ts';
import { everything, selectRows } from '../records/select-rows.ts';
import { openSource } from '../restore/source/archive-source.ts';
import { recordsOf } from '../restore/source/saved-project.ts';
import { skipDamage } from '../restore/source/source.ts';
import { directly } from '../restore/source/target-error.ts';
import { targetTable } from '../targets.ts';
import { deadEndText, retained, withoutOldest } from './choose-next.ts';
import { fetchBackup, sweepChunks } from './fetch-backup.ts';
import type { FollowedTarget } from './followed-target.ts';
import { wrapForeignKeys } from './foreign-keys.ts';
import type { KeptChunks } from './kept-chunks.ts';
import { keptAfterPromotionMs, lateMs, progressMs, spaceReturnsMs, sweepMs } from './limits.ts';
import { isDiskOwner, isResource, watchSize } from './shrinkage.ts';
import type { Claim, KeptBackup, Size, StandbyState } from './state.ts';

export interface FollowerParts {
  readonly runtime: Runtime;
  readonly kept: KeptChunks;
  /** Of the kept backups. */
  readonly archive: Archive;
  readonly target: Pick<FollowedTarget, 'look'>;
  readonly formats: Pick<Formats, 'has'>;
  /** This cluster's. */
  keys(): PortableKeys;
  /** False if each site has drawn keys of its own. */
  adoptKeys(keys: PortableKeys): Promise<boolean>;
  /** For a former site: its users lose what they no longer have in these records of its successor. */
  forgetLeavers(saved: RestoreDraft, signal: AbortSignal): Promise<void>;
  /** Throws DISK_FULL. */
  requireRoom(): void;
  /** A restore may be reading any kept backup. */
  isRestoring(): Promise<boolean>;
  /** The disks of a promotion use the kept chunks until they have references of their own. */
  hasBorrowers(): Promise<boolean>;
}

export interface Follower {
  /** Resolves with whether it has fetched a backup. After an error the standby still has its newest. */
  follow(claim: Claim, signal: AbortSignal): Promise<boolean>;
  /** Frees what the kept backups do not need, if that is due. */
  tidy(claim: Claim, signal: AbortSignal): Promise<void>;
  /** The worker reports. While there is a problem all hosts do, because the work is then passed around. */
  findings(state: StandbyState, failingMs?: number): CheckResult[];
}

export const openFollower = (parts: FollowerParts): Follower => {
  const { runtime, kept } = parts;
  const nowMs = (): number => runtime.clock.monotonicMs();
  let sweptMs = Number.NEGATIVE_INFINITY;
  /** When it last made room for a backup that has not arrived yet. */
  let freedMs = Number.NEGATIVE_INFINITY;
  /** When this worker last got all that the target had, and when it last got a backup. Or when it began. */
  let current = { epoch: 0, atMs: 0, arrivedMs: 0 };

  async function* recordsIn(manifest: Manifest, signal: AbortSignal): AsyncGenerator<SavedRow, void> {
    yield* recordsOf(await openSource(parts.archive, manifest, directly, signal).entries('', skipDamage));
  }

  /** Reads the records as a promotion would, so a backup that this release cannot restore does not count. */
  const factsOf = async (
    manifest: Manifest,
    { access }: StandbyState,
    signal: AbortSignal,
  ): Promise<{ everyMs: number | null; size: Size }> => {
    const isKnown = everything(manifest);
    const targets: Target[] = [];
    const size = { resources: 0, diskOwners: 0, bucketRows: 0, chunks: 0 };
    for await (const saved of recordsIn(manifest, signal)) {
      const target = saved.row as Target;
      if (isKnown(saved) && saved.table === targetTable && target.key === access.key) targets.push(target);
      if (isResource(saved)) size.resources++;
      if (isDiskOwner(saved)) size.diskOwners++;
    }
    // The backups of a hand-over have the other buckets too.
    for await (const { kind, about, projectId = '', resourceId = '', items } of parts.archive.parts(
      manifest,
      signal,
    )) {
      const isBucket = about?.type === 'bucket';
      if (isBucket && !targets.some((each) => isBucketChosen(each, projectId, resourceId))) continue;
      if (kind === 'chunks') size.chunks += items;
      else if (isBucket) size.bucketRows += items;
    }
    return { everyMs: Math.max(0, ...targets.map(({ everyMs }) => everyMs ?? 0)) || null, size };
  };

  /** Resolves with what to store if it cannot take them over. */
  const takeKeys = async (
    keys: PortableKeys,
    { isFormerSite }: StandbyState,
  ): Promise<Uint8Array | undefined> => {
    if (await parts.adoptKeys(keys)) return undefined;
    const mayReplace =
      isFormerSite && parts.formats.has('standbyControls') && partingOf(parts.keys(), keys) !== 0;
    if (mayReplace) return wrapForeignKeys(keys);
    throw new ShoalError(
      'CONFLICT',
      `Cannot take over the keys of the backup: both sites have rotated theirs. ${isFormerSite ? 'Upgrade all hosts here' : 'Create the standby anew'}`,
    );
  };

  const fetch = async (claim: Claim, from: Archive, next: Manifest, signal: AbortSignal): Promise<void> => {
    const { state } = claim;
    const { keys, ...backup } = next;
    let [fetchedBytes, toldMs] = [0, nowMs()];
    await fetchBackup({ kept, epoch: state.epoch, signal }, from, backup, state.backups[0], async (bytes) => {
      parts.requireRoom();
      fetchedBytes += bytes;
      if (nowMs() - toldMs < progressMs) return;
      toldMs = nowMs();
      await claim.change({ fetchedBytes });
    });
    const { everyMs, size } = await factsOf(next, state, signal);
    await claim.confirm();
    const foreignKeys = await takeKeys(keys, state);
    if (state.isFormerSite) {
      const isOfIdentity = ({ table }: SavedRow): boolean => table.startsWith('identity.');
      await parts.forgetLeavers(await selectRows(runtime, recordsIn(next, signal), isOfIdentity), signal);
    }
    const all = [backup, ...state.backups];
    const watched = watchSize(state, backup, size, runtime.clock.wallMs());
    const backups = (await parts.isRestoring())
      ? all
      : retained(all, runtime.clock.wallMs(), watched.held?.backupIds);
    await claim.change({
      ...watched,
      backups,
      foreignKeys,
      everyMs,
      clusterId: backup.clusterId,
      fetchedBytes: 0,
      problem: null,
      deadEnd: undefined,
      // An attempt that failed may have left chunks of another backup.
      isSweepDue: state.isSweepDue || backups.length < all.length || state.problem !== null,
    });
    freedMs = Number.NEGATIVE_INFINITY;
    runtime.log.info('a backup has arrived', { backupId: backup.id, fetchedBytes });
  };

  const tidy: Follower['tidy'] = async (claim, signal) => {
    let state = await claim.confirm();
    const hasExpired = state.promoted && hasPassed(runtime.clock, state.promoted.atMs + keptAfterPromotionMs);
    if (hasExpired && state.backups.length > 0 && !(await parts.isRestoring()))
      state = await claim.change({ backups: [], isSweepDue: true });
    if (!state.isSweepDue || nowMs() - sweptMs < sweepMs) return;
    sweptMs = nowMs();
    if (state.promotions > 0 && (await parts.hasBorrowers())) return;
    await sweepChunks({ kept, epoch: state.epoch, signal }, state.backups);
    await claim.change({ isSweepDue: false });
  };

  /** Frees what dropped backups have left, or else gives up the oldest until some data goes. */
  const makeRoom = async (claim: Claim, arriving: KeptBackup, signal: AbortSignal): Promise<void> => {
    let state = await claim.confirm();
    if (nowMs() - freedMs < spaceReturnsMs || (state.promotions > 0 && (await parts.hasBorrowers()))) return;
    for (let freedCount = 0; freedCount === 0;) {
      if (!state.isSweepDue) {
        const backups = withoutOldest(state);
        if (backups.length === state.backups.length || (await parts.isRestoring())) return;
        state = await claim.change({ backups, isSweepDue: true });
        runtime.log.warn('the standby is full, and gives up its oldest backups', { left: backups.length });
      }
      freedCount = await sweepChunks({ kept, epoch: state.epoch, signal }, state.backups, arriving);
      state = await claim.change({ isSweepDue: false });
    }
    freedMs = nowMs();
  };

  return {
    tidy,
    async follow(claim, signal) {
      const { epoch, problem, isPaused } = claim.state;
      if (isPaused) return false;
      if (current.epoch !== epoch) current = { epoch, atMs: nowMs(), arrivedMs: nowMs() };
      const { archive, next, deadEnd, newAccess } = await parts.target.look(claim.state, signal);
      if (newAccess) await claim.change({ access: newAccess });
      if (!isDeepStrictEqual(deadEnd, claim.state.deadEnd)) await claim.change({ deadEnd });
      if (deadEnd && !next) throw new ShoalError('CONFLICT', deadEndText(deadEnd));
      if (next)
        await fetch(claim, archive, next, signal).catch(async (error: unknown) => {
          if (hasCode(error, 'DISK_FULL')) await makeRoom(claim, next, signal);
          throw error;
        });
      else if (problem !== null) await claim.change({ problem: null });
      current = { epoch, atMs: nowMs(), arrivedMs: next ? nowMs() : current.arrivedMs };
      return next !== undefined;
    },
    findings({ phase, epoch, problem, isPaused, everyMs, backups: [newest] }, failingMs = 0) {
      const isWorker = current.epoch === epoch;
      if (phase !== 'following' || isPaused || (!isWorker && problem === null)) return [];
      // The first site's clock may be ahead.
      const heldMs = isWorker ? nowMs() - current.arrivedMs : failingMs;
      const ageMs = newest ? Math.max(runtime.clock.wallMs() - newest.startedAtMs, heldMs) : 0;
      const isStalled = Math.max(isWorker ? nowMs() - current.atMs : 0, problem ? failingMs : 0) > lateMs;
      if (!isStalled && (everyMs === null || ageMs <= 2 * everyMs + lateMs)) return [];
      const has = newest
        ? `The standby's newest backup is ${Math.round(ageMs / minuteMs)} minutes old`
        : 'The standby has no whole backup yet';
      const why =
        problem ?? (isStalled ? 'A backup is still arriving' : 'The first site is late with the next');
      return [clusterFinding('STANDBY_BEHIND', `${has}. ${why}`)];
    },
  };
};
