/** Reads a backup back, on the host that was asked. Its progress is in the target's register, so any host can show it. */
import { briefResult, type CopyResult, missingNote, resultOf } from '../../proto/copy-result.ts';
import { asShoalError, hasCode, ShoalError } from '../../proto/error.ts';
import { newHexId } from '../../proto/ids.ts';
import type { Verification } from '../../proto/rest/cluster/backup-target.ts';
import { secondMs } from '../../proto/units.ts';
import { openLease } from '../flow/lease.ts';
import type { Journal } from '../journal/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { startReconciler } from '../runtime/reconciler.ts';
import type { Archive } from './archive/port.ts';
import { type VerifyHooks, verifyObjects } from './archive/verify-objects.ts';
import type { OwnArchives } from './archives.ts';
import { type Check, type Checks, withDamage, withIntact } from './checks.ts';
import type { Target } from './port.ts';
import { throttledMsMax } from './target/limits.ts';

const renewMs = secondMs;
/** Without a renewal for this long, its host is taken for dead. */
const leaseMs = 30 * secondMs;
const errorsMax = 10;

export interface Verifier {
  /**
   * Default: this cluster's newest backup. Joins a verification of the same backup. Throws NOT_FOUND and CONFLICT.
   * With `folder`, the caller knows only the backups of that cluster.
   */
  start(
    target: Target,
    backupId: string | undefined,
    signal: AbortSignal,
    folder?: string,
  ): Promise<Verification>;
  /** The last one. Throws NOT_FOUND. */
  show(target: Target, folder?: string): Promise<Verification>;
  /** Resolves when those of this host have ended, after `stopping` has aborted. */
  stopped(): Promise<unknown>;
}

const resultFor = (losses: readonly string[]): CopyResult =>
  briefResult(resultOf([{ countsAs: 'backup', notes: losses.map(missingNote) }]));

export const shown = ({ verification }: Check, nowMs: number): Verification | undefined => {
  if (!verification) return undefined;
  const { renewedAtMs, ...rest } = verification;
  if (rest.state !== 'running' || nowMs - renewedAtMs < leaseMs) return rest;
  const errors = ['Its host has stopped. Verify again', ...rest.errors];
  return { ...rest, state: 'failed', endedAtMs: renewedAtMs, errors, result: resultFor(errors) };
};

export const openVerifier = (parts: {
  readonly runtime: Runtime;
  readonly clusterId: string;
  readonly archives: OwnArchives;
  readonly checks: Checks;
  readonly journal: Pick<Journal, 'append'>;
  readonly stopping: AbortSignal;
}): Verifier => {
  const { runtime, archives, checks } = parts;
  const { clock } = runtime;
  const running = new Set<Promise<void>>();

  const leaseOn = (target: Target, id: string) =>
    openLease<Check>(
      (next) => checks.change(target.id, (old) => next(old) ?? old),
      (check) => check?.verification?.id,
      id,
    );

  /** Fills in `state`. */
  const verify = async (
    target: Target,
    archive: Archive,
    state: Verification,
    signal: AbortSignal,
  ): Promise<void> => {
    const { clusterId, backupId } = state;
    const hooks: VerifyHooks = {
      async willRead(bytes) {
        await archives.pace(target, bytes, signal);
        state.readBytes += bytes;
      },
      async damaged({ message }) {
        if (state.damagedObjects++ < errorsMax) state.errors.push(message);
      },
    };
    let gaps: readonly string[] = [];
    try {
      const manifest = await archive.backup(clusterId, backupId, signal);
      gaps = manifest.warnings;
      state.totalBytes = manifest.totalBytes ?? null;
      await verifyObjects(archive, manifest, hooks, signal);
    } catch (thrown) {
      // Only the newest backup cannot have expired.
      const isGone = hasCode(thrown, 'NOT_FOUND') && thrown.details.backupId === backupId;
      const isLost = isGone && (await checks.get(target.id)).newestId === backupId;
      if (isLost || hasCode(thrown, 'DAMAGED')) state.damagedObjects++;
      state.errors.push(thrown instanceof Error ? thrown.message : String(thrown));
    }
    state.state = state.damagedObjects > 0 ? 'damaged' : state.errors.length > 0 ? 'failed' : 'intact';
    state.endedAtMs = clock.wallMs();
    state.result = resultFor([...state.errors, ...gaps]);
    parts.journal.append({
      requestId: null,
      actor: null,
      action: 'backup.verified',
      target: backupId,
      outcome: state.result.isComplete ? 'done' : 'failed',
      detail: { target: target.name, state: state.state, ...state.result },
    });
  };

  const run = async (target: Target, archive: Archive, first: Verification): Promise<void> => {
    const state = structuredClone(first);
    const replaced = new AbortController();
    const lease = leaseOn(target, state.id);
    const save = async (): Promise<void> => {
      const verification = { ...structuredClone(state), renewedAtMs: clock.wallMs() };
      const { backupId, damagedObjects, errors, renewedAtMs } = verification;
      /** What it has found counts even if it was replaced. */
      const withResult = (check: Check = {}): Check => {
        if (damagedObjects > 0) return withDamage(check, backupId, errors[0] ?? '', renewedAtMs);
        return verification.state === 'intact' ? withIntact(check, backupId) : check;
      };
      if (!lease.holds(await lease.change((old) => withResult({ ...old, verification }), withResult)))
        replaced.abort(new ShoalError('GONE', 'The verification was replaced'));
    };
    const renewal = startReconciler(
      { runtime, reconcile: save },
      { name: 'backup verify', periodMs: renewMs, firstAfterMs: renewMs },
    );
    await verify(target, archive, state, AbortSignal.any([parts.stopping, replaced.signal])).finally(
      renewal.stop,
    );
    await save();
  };

  /** No backup can be restored while the marker is damaged. */
  const open = (target: Target, signal: AbortSignal): Promise<Archive> =>
    archives.inspect(target, signal, throttledMsMax).catch(async (thrown) => {
      const nowMs = clock.wallMs();
      if (hasCode(thrown, 'DAMAGED'))
        await checks.change(target.id, (check) =>
          check.newestId === undefined ? check : withDamage(check, check.newestId, thrown.message, nowMs),
        );
      else if (!signal.aborted)
        await checks.change(target.id, (check) => ({ ...check, unreadable: asShoalError(thrown).message }));
      throw thrown;
    });

  const choose = async (
    target: Target,
    archive: Archive,
    wanted: string | undefined,
    signal: AbortSignal,
    folder: string | undefined,
  ) => {
    const { newestId } = await checks.get(target.id);
    if (newestId !== undefined && (wanted ?? newestId) === newestId)
      return { clusterId: parts.clusterId, id: newestId };
    const { backups, unreadable } = await archive.backups(folder, signal);
    const all = [...backups, ...unreadable];
    const own = all.filter(({ clusterId }) => clusterId === parts.clusterId);
    const backup = [...own, ...all].find(({ id }) => id === (wanted ?? id));
    if (backup) return backup;
    const what =
      wanted === undefined ? 'no backup yet. Make one with "shoal backup run"' : `no backup "${wanted}"`;
    throw new ShoalError('NOT_FOUND', `The target "${target.name}" has ${what}`);
  };

  return {
    stopped: () => Promise.all(running),
    async start(target, wanted, signal, folder) {
      const archive = await open(target, signal);
      const { clusterId, id: backupId } = await choose(target, archive, wanted, signal, folder);
      const nowMs = clock.wallMs();
      const first: Verification = {
        ...{ id: newHexId(), target: target.name, clusterId, backupId, state: 'running', startedAtMs: nowMs },
        ...{ endedAtMs: null, readBytes: 0, totalBytes: null, damagedObjects: 0, errors: [] },
      };
      const check = await checks.change(target.id, (old) =>
        shown(old, nowMs)?.state === 'running'
          ? old
          : { ...old, verification: { ...first, renewedAtMs: nowMs } },
      );
      const current = shown(check, nowMs) ?? first;
      if (current.backupId !== backupId)
        throw new ShoalError(
          'CONFLICT',
          `Backup ${current.backupId} is being verified. Try again when that has ended`,
        );
      if (current.id !== first.id) return current;
      const task: Promise<void> = run(target, archive, first)
        .catch((error) => runtime.log.warn('Cannot record the verification of a backup', { backupId, error }))
        .finally(() => running.delete(task));
      running.add(task);
      return first;
    },
    async show(target, folder) {
      const verification = shown(await checks.get(target.id), clock.wallMs());
      if (!verification || (folder !== undefined && verification.clusterId !== folder))
        throw new ShoalError('NOT_FOUND', `No backup at the target "${target.name}" was verified yet`);
      return verification;
    },
  };
};
