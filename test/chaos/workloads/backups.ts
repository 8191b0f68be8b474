/** Backups to a directory that keeps its power. Those that succeeded are read back, and a guest is booted from one. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Rig } from '../rig.ts';
import type { Guests } from './guests.ts';
import type { Workload } from './workload.ts';

const targets = '/cluster/v1/backup/targets';
const runs = '/cluster/v1/backup-runs';
const verificationPath = `${targets}/rig/verification`;
/** More than a round makes. */
const keptCount = 30;

export const openBackups = async (rig: Rig, guests: Guests, pauseMs: number): Promise<Workload> => {
  const { api } = rig;
  const [guest] = guests.all;
  const draw = rig.chance.fork();
  await api.call('POST', targets, {
    name: 'rig',
    url: join(rig.directory, 'backups'),
    key: randomBytes(32).toString('hex'),
    everyMs: null,
    retention: { last: keptCount, daily: 0, weekly: 0, monthly: 0 },
  });
  /** The records that each run must hold. */
  const started = new Map<string, number>();
  const succeeded = new Set<string>();
  /** When no run was last under way. A request may join a run that an unanswered one has started. */
  let syncedAtIdle = 0;

  /** Notes the runs that have succeeded. Resolves with all, newest first, unless one is under way. */
  const endedRuns = async () => {
    const synced = guest.synced();
    const { outcome, body } = await api.attempt('GET', runs);
    if (outcome !== 'ok') return undefined;
    const [target] = body.targets;
    for (const { id, status } of target.runs)
      if (status === 'succeeded' && started.has(id)) succeeded.add(id);
    if (target.queuedId || target.runs[0]?.status === 'running') return undefined;
    syncedAtIdle = synced;
    return target.runs;
  };
  const start = async (): Promise<boolean> => {
    const { outcome, body } = await api.attempt('POST', runs, {});
    if (outcome === 'ok') started.set(body.runs[0].id, syncedAtIdle);
    return outcome === 'ok';
  };
  const ended = (path: string, kind: string) =>
    api.waitFor(`the ${kind} ends`, async (note) => {
      const shown = (await api.call('GET', path))[kind];
      note(JSON.stringify(shown));
      return shown.endedAtMs !== null && shown;
    });

  return {
    name: 'backups',
    pauseMs,
    async step() {
      const before = succeeded.size;
      if (await endedRuns()) await start();
      return succeeded.size - before;
    },
    /** A run may fail under faults, and health is yellow until the next one succeeds. That one must. */
    async settle() {
      const last = async () => (await api.waitFor('the backup ends', endedRuns))[0];
      if ((await last())?.status === 'succeeded') return;
      for (const each of guests.all) await each.writes();
      await api.waitFor('a backup starts', start);
      const run = await last();
      if (run.status !== 'succeeded')
        throw new Error(`without faults, a run ended as ${JSON.stringify(run)}`);
    },
    async verify() {
      // Runs whose start was not acknowledged count for retention too.
      const kept = [...succeeded].slice(-keptCount / 2);
      for (const backupId of kept) {
        await api.call('POST', verificationPath, { backupId });
        const { state, errors } = await ended(verificationPath, 'verification');
        if (state !== 'intact') throw new Error(`backup ${backupId} is ${state}: ${errors}`);
      }
      if (kept.length === 0) return;
      const backup = draw.pick(kept);
      const request = { kind: 'server', name: guest.id, backup, as: `backup-${backup}` };
      const { restore } = await api.call('POST', '/cluster/v1/restores', request);
      const { status, error, items } = await ended(`/cluster/v1/restores/${restore.id}`, 'restore');
      if (status !== 'succeeded')
        throw new Error(`the restore from ${backup} is ${status}: ${error?.message}`);
      await guests.checkCopy(items.find(({ kind }) => kind === 'server').newId, started.get(backup));
    },
    async clear() {
      started.clear();
      succeeded.clear();
    },
  };
};
