/**
 * One attempt at the drill of one server. Each step is safe to repeat, so the next attempt goes on where this one ended.
 *
 *   choose the backup --> restore into a sealed project --> wait for the guest --> store the outcome --> remove the project
 *
 * Only the backup or the guest can fail a drill. Whatever else goes wrong postpones it.
 */

import { briefResult, resultOf } from '../../../proto/copy-result.ts';
import { hasCode, ShoalError } from '../../../proto/error.ts';
import { copiedItem } from '../../../proto/restore-result.ts';
import { dayMs, KiB, MiB, secondMs } from '../../../proto/units.ts';
import { describeDevices, drillCheckOf, type Server } from '../../compute/port.ts';
import { hideHostPaths } from '../../http/host-paths.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { drillTimeoutMsDefault, type Target } from '../port.ts';
import { pollMs } from '../restore/running/limits.ts';
import { cancel, itemKey, type Restore, restores } from '../restore/running/records.ts';
import { startSealedRestore } from '../restore/running/start-sealed.ts';
import { type Failure, failureOf } from '../restore/source/target-error.ts';
import { awaitGuest } from './await-guest.ts';
import type { DrillParts } from './parts.ts';
import { drillId, drills, type Job, jobs, type Outcome, type Result } from './records.ts';
import { surveyBackup } from './survey-backup.ts';

/** The job removes its project. This is the last resort, and must outlast the restore of a large server. */
const lifetimeMs = 14 * dayMs;
/** It is stored with the result, and holds a kernel's panic. */
const consoleBytesMax = 8 * KiB;

export const drillServer = async (
  parts: DrillParts,
  claimed: Job,
  attemptId: string,
  signal: AbortSignal,
): Promise<Outcome> => {
  const { runtime, store, records, servers } = parts;
  const { serverId, targetId, restoreId, projectId } = claimed;
  let job = claimed;
  let backupId = job.backup?.id ?? '';

  /** Throws if this attempt has lost the job. */
  const save = (changes: Partial<Job>): Promise<Job> =>
    store.transact(job.id, async (tx) => {
      const now = await jobs.get(tx, job.id);
      if (now?.attempt?.id !== attemptId)
        throw new ShoalError('BUSY', 'Another host has taken the drill over');
      await jobs.set(tx, job.id, { ...now, ...changes });
      return { ...now, ...changes };
    });

  const result = (status: Result['status'], reason: string, more: Partial<Result> = {}): Result => ({
    status,
    reason,
    atMs: runtime.clock.wallMs(),
    backup: backupId,
    restoreMs: null,
    bootMs: null,
    hasScreenshot: false,
    ...more,
  });
  const postponed = (reason: string, detail: string | null = null): Outcome => ({
    status: 'postponed',
    reason,
    detail,
    atMs: runtime.clock.wallMs(),
  });
  const outcomeOf = (failure: Failure): Outcome => {
    const reason = hideHostPaths(failure.message);
    return failure.code === 'DAMAGED'
      ? result('failed', reason, { detail: failure.detail })
      : postponed(reason, failure.detail);
  };

  /** Resolves with an outcome if there is nothing to restore. */
  const chooseBackup = async (target: Target, server: Server): Promise<Outcome | undefined> => {
    backupId = (await parts.archives.newestId(target)) ?? '';
    if (!backupId) return postponed('There is no backup yet');
    const { manifest, item, totalBytes } = await surveyBackup(parts, target, backupId, server, signal);
    const { record } = item.server;
    if (record.driver)
      return result('unchecked', `A server of the hypervisor ${record.driver} cannot be copied`);
    if (record.flavor.memoryMiB * MiB > (target.drillMemoryBytes ?? Number.POSITIVE_INFINITY))
      return result('unchecked', 'It has more memory than drills may use');
    if (totalBytes > parts.storage().freeBytes / 2)
      return postponed('The cluster has too little free storage. A drill takes at most half of it');
    const why = await parts.whyNoSpareRoom(record);
    if (why) return postponed('The cluster has no memory to spare', why);
    job = await save({ backup: { id: backupId, atMs: manifest.startedAtMs, isQuiesced: item.isQuiesced } });
    return undefined;
  };

  const restoreEnded = async (): Promise<Restore | undefined> => {
    for (; ; await runtime.timers.sleep(4 * pollMs, signal)) {
      const restore = await restores.get(records.store.reader(), restoreId);
      if (!restore || restore.end) return restore;
    }
  };

  const keepScreenshot = async (copyId: string): Promise<boolean> => {
    const copy = await servers.find(copyId, projectId);
    const png =
      copy &&
      (await parts.guests
        .screenshot(copy)
        .catch(
          reportUnexpected(
            runtime,
            'take a screenshot in a drill',
            'CONFLICT',
            'BAD_REQUEST',
            'NOT_IMPLEMENTED',
          ),
        ));
    if (png) await parts.screens.put(serverId, targetId, { png });
    return png !== undefined;
  };

  const readConsole = async (copyId: string): Promise<Pick<Result, 'consoleLog'>> => {
    const copy = await servers.find(copyId, projectId);
    const log =
      copy &&
      (await parts.guests
        .consoleLog(copy)
        .catch(reportUnexpected(runtime, 'read a console in a drill', 'CONFLICT', 'NOT_IMPLEMENTED')));
    return log ? { consoleLog: Buffer.from(log.subarray(-consoleBytesMax)).toString() } : {};
  };

  /** An answer to ARP does not prove a boot, but a copy that gives none has not come as far as its original. */
  const isOnlyOriginalOnNetwork = async (server: Server, copyId: string): Promise<boolean> => {
    const answers = (guest: Server | undefined): Promise<boolean | undefined> | undefined =>
      guest &&
      parts.guests
        .answers(guest, 'arp')
        .catch(reportUnexpected(runtime, 'ask for a sign of life in a drill', 'NOT_IMPLEMENTED'));
    const [original, copy] = await Promise.all([servers.find(server.id), servers.find(copyId, projectId)]);
    return (await answers(copy)) === false && (await answers(original)) === true;
  };

  const checkGuest = async (target: Target, server: Server, copyId: string, restore: Restore) => {
    const startedAtMs = restore.end?.atMs ?? 0;
    const check = drillCheckOf(server);
    const sign = typeof check === 'number' ? check : 'agent';
    const timeoutMs = target.drillTimeoutMs ?? drillTimeoutMsDefault;
    const restoreMs = Math.max(0, startedAtMs - restore.createdAtMs);
    const isAlive = await awaitGuest(parts, { id: copyId, projectId }, { sign, timeoutMs }, signal).catch(
      (error: unknown) => (hasCode(error, 'NOT_IMPLEMENTED') ? error : Promise.reject(error)),
    );
    const bootMs = Math.max(0, runtime.clock.wallMs() - startedAtMs);
    const seen = { restoreMs, hasScreenshot: await keepScreenshot(copyId) };
    const what = sign === 'agent' ? 'The guest agent' : `Port ${sign}`;
    if (isAlive instanceof ShoalError)
      return result('unchecked', `${what} cannot be checked. ${isAlive.message}`, seen);
    if (isAlive) return result('passed', `${what} answered`, { ...seen, bootMs, hasAgent: sign === 'agent' });
    const { hasAgent } = (await drills.get(store.reader(), drillId(job))) ?? {};
    const seconds = timeoutMs / secondMs;
    if (check !== undefined || hasAgent || job.backup?.isQuiesced)
      return result('failed', `${what} did not answer within ${seconds} s`, seen);
    return (await isOnlyOriginalOnNetwork(server, copyId))
      ? result('failed', `The server answers ARP, but its copy did not after ${seconds} s`, seen)
      : result('unchecked', 'It has no guest agent, and its property shoal:drill names no port', seen);
  };

  const drill = async (): Promise<Outcome> => {
    const target = (await parts.targets.list()).find(({ id }) => id === targetId);
    const server = await servers.find(serverId);
    if (!target || !server) return postponed('The server or the target was removed');
    const early = job.backup ? undefined : await chooseBackup(target, server);
    if (early || !job.backup) return early as Outcome;
    await startSealedRestore(parts, {
      id: restoreId,
      projectId,
      subject: { id: server.projectId, projectId: server.projectId, name: '' },
      as: `drill-${projectId}`,
      userId: server.userId,
      backup: { targetId, clusterId: parts.clusterId, id: job.backup.id, atMs: job.backup.atMs },
      sealed: { listedIn: 'drill', purpose: 'drill', lifetimeMs, serverIds: [serverId] },
    });
    const restore = await restoreEnded();
    const item = await records.items.get(restoreId, itemKey({ kind: 'server', id: serverId }));
    const failure = restore?.end?.failure ?? item?.failure;
    if (failure) return outcomeOf(failure);
    if (!restore || !item?.newId || restore.end?.status === 'cancelled')
      return postponed('Its restore was cancelled');
    // An item that has failed may only have lacked room, which says nothing about the backup.
    const copied = (await records.itemsOf(restoreId)).map((each) =>
      each.status === 'failed' ? { ...copiedItem(each), notes: each.notes } : copiedItem(each),
    );
    const { isComplete, ...lists } = briefResult(resultOf(copied));
    if (!isComplete) return result('failed', `The backup is incomplete. ${lists.missing[0]}`, lists);
    const found = { ...(await checkGuest(target, server, item.newId, restore)), ...lists };
    const devices = describeDevices(server.flavor);
    const checked = devices
      ? { ...found, reason: `${found.reason}. The copy ran without ${devices}` }
      : found;
    return checked.status === 'failed' ? { ...checked, ...(await readConsole(item.newId)) } : checked;
  };

  const outcome =
    job.outcome ??
    (await drill().catch((error: unknown) => {
      signal.throwIfAborted();
      if (!(error instanceof ShoalError)) runtime.log.error('A drill broke off', { server: serverId, error });
      return outcomeOf(failureOf(error));
    }));
  job = await save({ outcome });
  if (job.backup) {
    // The end of the restore releases its hold on the backup.
    await records.store.transact(restoreId, (tx) => cancel(tx, restoreId));
    await restoreEnded();
    // The purge goes on in the background. One that is stuck must not hold back this outcome and all later drills.
    await parts.sealedProjects.remove(projectId, signal).catch(async (error: unknown) => {
      if (signal.aborted || !(await parts.sealedProjects.get(projectId))?.isEnding) throw error;
      runtime.log.warn("Cannot delete a drill's copy yet", { project: projectId, error });
    });
  }
  return outcome;
};
