/**
 * `shoal init --from`: a new cluster of one host, with the keys and records of a backup. Only the storage core is opened
 * for the import, so no API, sweeper or collector sees the cloud before it is whole.
 */

import { join } from 'node:path';
import { hasCode } from '../../proto/error.ts';
import {
  type RestoreNote,
  type RestoreReport,
  type RestoreRequest,
  withheldSettingsFile,
} from '../../proto/restore.ts';
import { restoredRole } from '../backup/archive/lineage.ts';
import { repairMarker } from '../backup/archive/marker.ts';
import { openArchive } from '../backup/archive/open-archive.ts';
import type { Archive, Manifest } from '../backup/archive/port.ts';
import { emptyCluster } from '../backup/restore/empty/destination.ts';
import { holderOf } from '../backup/restore/empty/fetch-rest.ts';
import type { RestoredSettings } from '../backup/restore/empty/restore-settings.ts';
import { accessNotes } from '../backup/restore/empty/restored-access.ts';
import { runRestore } from '../backup/restore/engine.ts';
import { openSource } from '../backup/restore/source/archive-source.ts';
import { chooseBackup, newestAfter, originText } from '../backup/restore/source/choose-backup.ts';
import { directly } from '../backup/restore/source/target-error.ts';
import { throttledMsMax } from '../backup/target/limits.ts';
import { findKey } from '../cluster/settings/setting-key.ts';
import { reopened } from '../table/reopened.ts';
import type { Core } from './core.ts';
import { writeCredentials } from './credentials.ts';
import { openVolumeDisks } from './disks.ts';
import {
  adminLogin,
  foundCluster,
  openIdentityParts,
  planHost,
  type World,
  writeJson,
} from './found-cluster.ts';
import { type ClusterHost, clientCloudOf, describeHost } from './host.ts';
import type { HostConfig, HostOptions } from './host-config.ts';
import { fileReport } from './restore-report.ts';
import { openRestoredData } from './restored-data.ts';
import { retryUntilDone } from './retry.ts';

interface Backup {
  readonly archive: Archive;
  readonly manifest: Manifest;
  /** The last backup of the same cloud, if that is another. */
  readonly newest: Manifest | undefined;
  readonly request: RestoreRequest;
}

export interface RestoredHost {
  readonly host: ClusterHost;
  readonly credentials: string;
  readonly report: Required<RestoreReport>;
}

/** Settings of a backup that must not apply to this cluster, with the reasons. */
export const withheldHere = ({ config, settings }: Core): Record<string, string> => ({
  ...(config.profile === 'rehearsal' && { allowHttp: 'a dev cluster uses plain HTTP' }),
  ...(settings.current().apiAddress && { apiAddress: '--api-address takes its place' }),
});

export const applySettings = async (core: Core, { applied, withheld }: RestoredSettings): Promise<void> => {
  for (const [name, value] of Object.entries(applied)) await core.settings.change(findKey(name), value);
  if (Object.keys(withheld).length > 0)
    await writeJson(core, join(core.directory, withheldSettingsFile), withheld);
};

const fill = async (
  { runtime, say }: World,
  core: Core,
  start: () => void,
  { archive, manifest, newest, request }: Backup,
): Promise<RestoredHost> => {
  const { directory } = core;
  const { pending } = openRestoredData(core);
  const disks = await openVolumeDisks(core);
  start();
  await retryUntilDone({ runtime, what: 'the first layout', signal: core.stopping }, async () => {
    await pending.source();
  });

  const notes: RestoreNote[] = [];
  if (!(await archive.hold(manifest, holderOf(core.cluster.clusterId)))) {
    const text =
      'The target cannot be written, so nothing keeps the old cluster from pruning it before its data has arrived.';
    notes.push({ kind: 'missing', isLeftOut: true, type: 'backup', id: manifest.id, name: null, text });
  }
  const source = openSource(archive, manifest, directly);
  const destination = emptyCluster(
    { runtime, say, source, pending, disks, tables: reopened(core.tables), content: core.chunks.content },
    { ...request, withhold: withheldHere(core) },
  );
  const { report, settings } = await runRestore(runtime, source, { kind: 'cloud' }, destination);
  const access = await accessNotes(source, newest && openSource(archive, newest, directly));
  const role = restoredRole(manifest, request, core.config.profile === 'rehearsal');
  await pending.changeSource((origin) => origin && { ...origin, lineage: manifest.lineage, role });
  const text = originText(manifest, request);
  if (text) notes.push({ kind: 'changed', type: 'backup', id: manifest.id, name: null, text });
  await applySettings(core, settings);

  const config: HostConfig = core.settings.current();
  const credentials = await writeCredentials(
    directory,
    clientCloudOf(directory, config),
    await adminLogin(core, await openIdentityParts(core), 'shoal init --from', notes),
    core.machine.files,
  );
  const whole = await fileReport(core, { ...report, notes: [...notes, ...report.notes] }, access);
  return { host: describeHost(config), credentials, report: whole };
};

/** Throws CONFLICT if the directory belongs to a cluster. After any error the directory is as it was. */
export const restoreHost = async (
  world: World,
  options: HostOptions,
  { clusterName, ...request }: RestoreRequest & { readonly clusterName: string | undefined },
): Promise<RestoredHost> => {
  const { runtime, say, machine } = world;
  const plan = await planHost(options);
  const { access } = request;
  const open = (): Promise<Archive> =>
    openArchive(runtime, access, undefined, throttledMsMax, machine.targets);
  const archive = await open().catch(async (thrown) => {
    if (!hasCode(thrown, 'DAMAGED')) throw thrown;
    say('The marker of the target is missing or damaged. Writing it again');
    await repairMarker(machine.targets.openStore(runtime, access), access.key, new AbortController().signal);
    return open();
  });
  const listing = await archive.backups();
  const manifest = chooseBackup(listing, request);
  const newest = newestAfter(listing, manifest);

  const name = clusterName ?? manifest.clusterName;
  return foundCluster(world, plan, { name, keys: manifest.keys }, (core, start) => {
    say(`Restoring backup ${manifest.id} of ${new Date(manifest.startedAtMs).toISOString()}`);
    return fill(world, core, start, { archive, manifest, newest, request }).catch(async (error: unknown) => {
      await archive.release(holderOf(core.cluster.clusterId));
      throw error;
    });
  });
};
