/**
 * An agent while its standby is promoted. As for `init --from`, only the storage core is open on every host, so no API, sweeper
 * or collector sees the cloud before it is whole. One host empties the tables and restores the newest kept backup.
 */

import { join } from 'node:path';
import { briefResult } from '../../proto/copy-result.ts';
import { asShoalError } from '../../proto/error.ts';
import { type ShownStandby, standbyRoutes } from '../../proto/rest/cluster/standby.ts';
import { clusterRoutes } from '../../proto/rest/cluster.ts';
import { restoreReportFile } from '../../proto/restore.ts';
import { secondMs } from '../../proto/units.ts';
import { restoredRole } from '../backup/archive/lineage.ts';
import { emptyCluster } from '../backup/restore/empty/destination.ts';
import { openPendingChunks } from '../backup/restore/empty/pending-chunks.ts';
import { reportText } from '../backup/restore/empty/report-text.ts';
import { accessNotes } from '../backup/restore/empty/restored-access.ts';
import { runRestore } from '../backup/restore/engine.ts';
import { openSource } from '../backup/restore/source/archive-source.ts';
import { directly } from '../backup/restore/source/target-error.ts';
import { emptySite } from '../backup/standby/empty-site.ts';
import { openFence } from '../backup/standby/fence.ts';
import { claimTrustMs, restartMs } from '../backup/standby/limits.ts';
import { lookMethod } from '../backup/standby/open-standby.ts';
import { requireChosen, requireStandby } from '../backup/standby/serve-standby.ts';
import { applySiteRows } from '../backup/standby/site-rows.ts';
import { type Claim, nextPhase } from '../backup/standby/state.ts';
import { showStandby } from '../backup/standby/status.ts';
import { assert } from '../base/assert.ts';
import { openAdminSocket } from '../cluster/admin-socket.ts';
import { findKey } from '../cluster/settings/setting-key.ts';
import type { OpenDisks } from '../disk/open-disks.ts';
import { openDuty } from '../membership/duty.ts';
import { openRecords as openObjectRecords } from '../object/records.ts';
import { startReconciler } from '../runtime/reconciler.ts';
import { reportUnexpected } from '../runtime/unexpected.ts';
import { reopened } from '../table/reopened.ts';
import type { Core } from './core.ts';
import { openVolumeDisks } from './disks.ts';
import { unmarkImporting } from './promotion-mark.ts';
import { applySettings, withheldHere } from './restore-host.ts';
import { fileReport } from './restore-report.ts';
import { openStandbyStore, type StandbyStore } from './standby.ts';

const periodMs = secondMs / 4;
const retryMs = 5 * secondMs;

/** Resolves when no host has its services on. One that is down reads the register before it starts them. */
const awaitQuiet = async ({ runtime, members, peer }: Core, signal: AbortSignal): Promise<void> => {
  const { clock, timers } = runtime;
  const others = members.list().filter(({ hostId }) => hostId !== members.self);
  const sinceMs = clock.monotonicMs();
  const isQuiet = async ({ hostId }: (typeof others)[number]): Promise<boolean> =>
    members.isReachable(hostId)
      ? (await peer.rpc
          .request(hostId, lookMethod, null, { signal })
          .catch(reportUnexpected(runtime, 'ask a host whether it is quiet', 'NOT_IMPLEMENTED'))) === true
      : clock.monotonicMs() - sinceMs > restartMs;
  // An earlier worker may still trust its claim.
  if (others.length > 0) await timers.sleep(claimTrustMs, signal);
  while ((await Promise.all(others.map(isQuiet))).includes(false)) await timers.sleep(periodMs, signal);
};

const importBackup = async (
  core: Core,
  { archive }: StandbyStore,
  allDisks: OpenDisks,
  claim: Claim,
  signal: AbortSignal,
): Promise<void> => {
  const { runtime } = core;
  const { state } = claim;
  const [newest] = state.backups;
  assert(newest !== undefined, 'a promotion has a backup');
  const manifest = await archive.backup(newest.clusterId, newest.id);
  const fence = openFence(runtime.clock, claim, signal);
  const tables = fence.tables(reopened(core.tables));
  const disks = {
    adopt: fence.guard(allDisks.adopt),
    delete: fence.guard(allDisks.delete),
    deleteSnapshot: fence.guard(allDisks.deleteSnapshot),
  };
  await emptySite({ tables, disks, partitionKeys: core.tables.partitionKeys });
  if (state.foreignKeys) await fence.guard(core.keys.adopt)(manifest.keys, true);

  const [source, pending] = [openSource(archive, manifest, directly, signal), openPendingChunks(tables)];
  const say = (step: string): void => runtime.log.info('promoting the standby', { step });
  const role = restoredRole(manifest, { keepsStopped: false }, core.config.profile === 'rehearsal');
  const destination = emptyCluster(
    { runtime, say, source, pending, disks, tables, content: core.chunks.content },
    {
      access: state.access,
      keepsStopped: false,
      leavesNotice: role !== 'drill',
      withhold: {
        ...withheldHere(core),
        ...(core.settings.describe(findKey('tls')).source === 'cluster' && { tls: 'this site has its own' }),
      },
      adapt: (draft) => applySiteRows(draft, state.siteRows),
    },
  );
  const { settings, ...restored } = await runRestore(runtime, source, { kind: 'cloud' }, destination);
  await pending.changeSource((origin) => origin && { ...origin, lineage: manifest.lineage, role });
  await fence.guard(applySettings)(core, settings);
  const file = join(core.directory, restoreReportFile);
  const notes = [...(state.forecast ?? []), ...restored.report.notes];
  const passed = state.backups.find(({ id }) => id === state.newestId);
  const later =
    passed && openSource(archive, await archive.backup(passed.clusterId, passed.id), directly, signal);
  const report = await fileReport(core, { ...restored.report, notes }, await accessNotes(source, later));
  await claim.change({
    ...nextPhase(state, 'promoted'),
    siteRows: [],
    forecast: [],
    foreignKeys: undefined,
    promotions: state.promotions + 1,
    promoted: {
      // Of two promotions the later one counts, whatever the other's clock says.
      atMs: Math.max(runtime.clock.wallMs(), (state.deadEnd?.atMs ?? 0) + 1),
      report: `${reportText(report)}\nThis report: ${file} on ${core.config.name}`,
      isDamaged: report.notes.some(({ kind }) => kind === 'damaged'),
      result: briefResult(report.result),
    },
  });
};

/** `ended` resolves when the promotion has, and the agent must start again. Only the admin socket answers meanwhile. */
export const startPromotion = async (
  core: Core,
  stopping: AbortController,
): Promise<{ ended: Promise<void> }> => {
  const { runtime, members, closing } = core;
  const store = openStandbyStore(core);
  const { records } = store;
  const disks = await openVolumeDisks(core);
  // Their owners must know which tables split.
  openObjectRecords(core.tables);
  const duty = openDuty(core, { name: 'promotion', stallMs: null });
  const ended = Promise.withResolvers<void>();

  const reconcile = async (signal: AbortSignal): Promise<number> => {
    const state = await records.get();
    if (state?.phase !== 'importing') {
      // Before the first layout or format level is known, no row is found.
      if (state) await unmarkImporting(core.directory, core.machine.files).then(ended.resolve);
      return periodMs;
    }
    const claim = await records.claim(state, members.self, duty);
    if (!claim) return periodMs;
    try {
      await awaitQuiet(core, signal);
      await duty.attempt(() => importBackup(core, store, disks, claim, signal));
      return 0;
    } catch (error) {
      signal.throwIfAborted();
      runtime.log.warn('the promotion starts again', { error });
      await claim.change({ problem: asShoalError(error).message });
      return retryMs;
    }
  };

  core.peer.rpc.handle(lookMethod, async () => true);
  const socket = openAdminSocket({ ...core, ...core.machine.listeners }, core.directory);
  socket.serve(clusterRoutes.ping, async () => ({ body: { ready: false } }));
  // It has ended only when this agent serves again.
  const shown = async (): Promise<ShownStandby> => ({
    ...showStandby(await requireStandby(records), runtime.clock.wallMs()),
    phase: 'promoting',
  });
  socket.serve(standbyRoutes.showStandby, async () => ({ body: { standby: await shown() } }));
  socket.serve(standbyRoutes.promoteStandby, async ({ body }) => {
    requireChosen(await requireStandby(records), body.backup);
    return { body: { standby: await shown(), loss: null } };
  });
  core.ring.start();
  core.tables.start();
  core.keys.start();
  closing('background work', () => stopping.abort());
  closing('promotion', startReconciler({ runtime, reconcile }, { name: 'promotion', periodMs }).stop);
  await socket.start();
  closing('admin socket', socket.stop);
  return { ended: ended.promise };
};
