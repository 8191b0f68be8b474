/**
 * Starts an agent. The files in `compose/` open the modules from the bottom up, each with just the modules that it
 * uses: context, node, core, services, operator API. They close in reverse order.
 */

import { whyNotReady } from './cluster/readiness.ts';
import { withAlerts } from './compose/alerts.ts';
import { type Backup, openBackup } from './compose/backup.ts';
import { openContext } from './compose/context.ts';
import { openCore } from './compose/core.ts';
import { readAdminPassword } from './compose/credentials.ts';
import { isRecordDiskFull, isRecordDiskTight, metadataSpace } from './compose/full-disks.ts';
import { apiUrlOf } from './compose/host.ts';
import { openLeftovers } from './compose/leftovers.ts';
import type { World } from './compose/machine.ts';
import { openNode, type StartOptions } from './compose/node.ts';
import { openOperatorListeners } from './compose/operator-listeners.ts';
import { startPromotion } from './compose/promotion.ts';
import { isImporting } from './compose/promotion-mark.ts';
import { openRestoredData } from './compose/restored-data.ts';
import { retryUntilDone } from './compose/retry.ts';
import { openServices } from './compose/services.ts';
import { refuseUnfinishedRestore } from './compose/unfinished-restore.ts';
import type { Served } from './http/port.ts';
import { startReconciler } from './runtime/reconciler.ts';
import type { DeclaredTable } from './table/port.ts';

/** How often the agent looks at its own load; what others hear of it is decided in membership. */
const vitalsEveryMs = 2_000;

export interface Agent {
  readonly apiUrl: string;
  /** What the API port answers. */
  served(): readonly Served[];
  declaredTables(): readonly DeclaredTable[];
  /** Resolves when its data turns out to be older than what the host did, for a promotion, and after a repair: stop it, and start it again. */
  readonly outdated: Promise<void>;
  /** For a halting agent: shuts the guests down, and lets other hosts take them at once. */
  haltGuests(graceMs: number): Promise<void>;
  /** Machines stay; all else ends in order. */
  stop(): Promise<void>;
}

/** A halting agent serves the guests' disks, but starts no guest and takes no new server. */
export const startAgent = async (
  { runtime, machine }: World,
  directory: string,
  options: StartOptions = {},
): Promise<Agent> => {
  const { isHalting = false } = options;
  const { files } = machine;
  refuseUnfinishedRestore(directory, files);
  await using parts = new AsyncDisposableStack();
  const stopping = new AbortController();
  const node = await openNode(
    openContext({ runtime, machine, directory, stopping: stopping.signal }, parts),
    options,
  );
  if ('setAside' in node) {
    await parts.disposeAsync();
    await node.setAside();
    return startAgent({ runtime, machine }, directory, options);
  }
  if (isImporting(directory, files) && !isHalting) {
    const { ended } = await startPromotion(await openCore(node), stopping);
    const running = parts.move();
    return {
      apiUrl: apiUrlOf(node.config),
      served: () => [],
      declaredTables: () => [],
      outdated: Promise.race([node.outdated, ended]),
      haltGuests: async () => {},
      stop: () => running.disposeAsync(),
    };
  }
  const core = await withAlerts(await openCore(node));
  const restoredData = openRestoredData(core);
  const services = await openServices(core);
  const { closing, peer, members, ring, tables, chunks, sagas } = core;
  const { http, s3, identity, compute } = services;
  const apiUrl = apiUrlOf(core.config);
  let isReady = false;

  const { adminSocket, operatorApi, readiness, rollouts, unlock } = openOperatorListeners(
    core,
    services,
    () => isReady,
    () => backup.samples(),
  );
  const backup: Backup = openBackup(core, services, operatorApi, restoredData);
  const leftovers = openLeftovers(core, services);
  ring.start();
  tables.start();
  chunks.start();
  core.keys.start();
  closing('background work', () => stopping.abort());
  const publishVitals = async (): Promise<void> => {
    const { usedBytes, freeBytes, retired } = chunks.status();
    const encryption = unlock.encryption();
    members.setVitals({
      ...compute.vitals(),
      ...(isHalting && { hypervisors: [] }),
      atMs: core.runtime.clock.wallMs(),
      storageUsedBytes: usedBytes,
      storageFreeBytes: freeBytes,
      ...(isRecordDiskFull(directory, files) && { isRecordDiskFull: true }),
      ...(isRecordDiskTight(metadataSpace(core.keyValue, directory, files)) && { isRecordDiskTight: true }),
      ...(retired.length === chunks.disks.paths().length && { hasNoChunkDisk: true }),
      ...(encryption && { encryption }),
    });
  };
  const vitals = startReconciler(
    { runtime, reconcile: publishVitals },
    { name: 'vitals', periodMs: vitalsEveryMs },
  );
  closing('vitals', vitals.stop);
  // After the API has ended and before anything else does: from then on nobody asks this host.
  closing('membership', () => members.leave());
  // Before this host leaves, so that the next watcher knows what it has sent.
  closing('alert delivery', core.alerts.stop);
  await s3.start();
  closing('s3', () => s3.stop());
  await http.start();
  closing('http', () => http.stop());
  await adminSocket.start();
  closing('admin socket', adminSocket.stop);
  // It closes first, so the requests that came through the address finish on a whole agent.
  services.apiAddress.start(services, () => !isHalting && whyNotReady(readiness) === undefined);

  const adminPassword = await readAdminPassword(directory, files);
  void retryUntilDone(
    { runtime, what: 'the first start of the cluster', signal: stopping.signal },
    async () => {
      if (!(await backup.standby.mayServe())) return;
      if (adminPassword !== undefined) await identity.bootstrap({ adminPassword });
      await compute.bootstrap();
      if (!isHalting) await backup.confirmSite();
      isReady = true;
      runtime.log.info('ready', { host: peer.self, api: apiUrl });
      if (isHalting) return;
      await sagas.resume();
      restoredData.start();
      services.network.start();
      services.balancers.start();
      services.volumes.start();
      compute.start();
      services.rewind.start();
      leftovers.start();
      services.sealedProjects.start();
      backup.start();
      rollouts.start();
      // The first host may be gone when a release brings new roles.
      void retryUntilDone(
        { runtime, what: 'adding the built-in roles', signal: stopping.signal },
        async () => {
          await identity.bootstrap({});
        },
      );
    },
  );
  identity.tend(stopping.signal);

  const running = parts.move();
  return {
    apiUrl,
    served: http.served,
    declaredTables: tables.allDeclared,
    outdated: Promise.race([node.outdated, backup.standby.mustRestart, core.selfCheck.repaired]),
    haltGuests: compute.haltGuests,
    stop: () => running.disposeAsync(),
  };
};
