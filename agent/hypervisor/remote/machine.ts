/** Creates a remote machine and changes its power. The caller holds the machine's lock. */
import { writeFile } from 'node:fs/promises';
import { hasCode, isTransient, ShoalError } from '../../../proto/error.ts';
import { deadline } from '../../base/deadline.ts';
import type { Workspace } from '../../image/disk/workspace.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { checkDevices } from '../devices.ts';
import type { Capabilities, MachineDefinition, MachineSpec, Nic, PowerOptions } from '../port.ts';
import { convertImage, openMachineWorkspace } from './disk-files.ts';
import { taskPollMsMax } from './limits.ts';
import type { CompleteRecord, MachineRecords } from './machine-records.ts';
import type { Monitor } from './monitor.ts';
import type { RemoteHost, RemoteNic, RemotePower } from './remote-host.ts';

export interface MachineParts {
  readonly runtime: Runtime;
  readonly host: RemoteHost;
  readonly records: MachineRecords;
  readonly monitor: Monitor;
  readonly capabilities: Capabilities;
  readonly networks: ReadonlyMap<string, string>;
}

export const requireRecord = ({ records }: MachineParts, id: string): CompleteRecord => {
  const record = records.getComplete(id);
  if (record) return record;
  throw new ShoalError('NOT_FOUND', `Cannot find machine ${id}: it is not defined on this host`);
};

export const requirePower = async ({ monitor }: MachineParts, id: string): Promise<RemotePower> => {
  const power = await monitor.power(id, 0);
  if (power) return power;
  throw new ShoalError('NOT_FOUND', `Cannot find machine ${id}: its VM was removed from the hypervisor`);
};

const remoteNicsOf = ({ networks }: MachineParts, nics: readonly Nic[]): RemoteNic[] =>
  nics.map(({ id, macAddress, mtu, link }) => {
    const network = link.kind === 'outside' ? networks.get(link.physicalNetwork) : undefined;
    if (network !== undefined) return { macAddress: macAddress.toLowerCase(), mtu, network };
    throw new ShoalError('CONFLICT', `Cannot connect port ${id}: the hypervisor does not have its network`);
  });

const macsOf = ({ nics }: Pick<MachineSpec, 'nics'>): string =>
  nics.map(({ macAddress }) => macAddress).join();

/** An attempt that was interrupted is removed and begun again, so no step needs to know how far it came. */
const create = async (
  parts: MachineParts,
  spec: MachineSpec,
  signal: AbortSignal,
): Promise<MachineDefinition> => {
  const { host, records } = parts;
  const { configDrive, configFiles: _, ...rest } = spec;
  const { id, vcpus, hardware = {}, disks } = spec;
  const memoryMiB = Math.ceil(spec.memoryMiB / host.memoryStepMiB) * host.memoryStepMiB;
  const source = disks[0]?.source;
  if (source?.kind !== 'image' || disks.length > 1)
    throw new ShoalError(
      'CONFLICT',
      `Cannot define machine ${id}: it must have one disk, made from an image`,
    );
  const nics = remoteNicsOf(parts, spec.nics);
  const interrupted = records.get(id);
  if (interrupted) await host.remove(interrupted, signal);
  const record = interrupted ?? (await records.add(id));

  await using workspace = await openMachineWorkspace(records.folderOf(id), signal);
  const disk = { path: await convertImage(workspace, source, host.diskFormat), sizeBytes: source.sizeBytes };
  const hasConfigDrive = configDrive instanceof Uint8Array;
  const isoFile = workspace.pathOf(await workspace.create());
  if (hasConfigDrive) await writeFile(isoFile, configDrive);
  const contents = { vcpus, memoryMiB, hardware, disk, configDrive: hasConfigDrive ? isoFile : undefined };
  const created = { ...record, remoteId: await host.create(record, contents, signal) };
  await host.setNics(created, nics, hardware, signal);
  const definition = { ...rest, hasConfigDrive };
  await records.save({ ...created, definition });
  return definition;
};

export const define = async (
  parts: MachineParts,
  spec: MachineSpec,
  signal: AbortSignal,
): Promise<MachineDefinition> => {
  checkDevices(parts.capabilities, spec);
  const record = parts.records.getComplete(spec.id);
  if (!record) return create(parts, spec, signal);
  const known = record.definition;
  const hasSameNics = macsOf(spec) === macsOf(known);
  if (hasSameNics && spec.epoch === known.epoch) return known;
  if ((await requirePower(parts, spec.id)) !== 'off') return known;
  await parts.host.setNics(record, remoteNicsOf(parts, spec.nics), known.hardware ?? {}, signal);
  const definition = { ...known, nics: spec.nics, ...(spec.epoch !== undefined && { epoch: spec.epoch }) };
  await parts.records.save({ ...record, definition });
  return definition;
};

/** For `catch`. A host that is busy with the VM, as with a backup, or slow to answer is asked again. */
const unlessBusy = (thrown: unknown): undefined => {
  if (!isTransient(thrown, { except: ['UNREACHABLE'] })) throw thrown;
};

/** For `catch`. A failed reading says nothing about the guest, which may be shutting down. */
const unlessUnread = (thrown: unknown): undefined => {
  if (hasCode(thrown, 'UNREACHABLE', 'NOT_FOUND')) throw thrown;
};

/** False if the guest cannot be asked, or does not finish in time. */
const shutDown = async (
  parts: MachineParts,
  record: CompleteRecord,
  graceMs: number,
  signal: AbortSignal,
): Promise<boolean> => {
  const { timers, log } = parts.runtime;
  using grace = deadline('shut the guest down', graceMs, signal, timers.after);
  try {
    let isAsked: boolean | undefined;
    while (true) {
      if (!isAsked) isAsked = await parts.host.shutDown(record, grace.signal).then(() => true, unlessBusy);
      if ((await requirePower(parts, record.id).catch(unlessUnread)) === 'off') return true;
      await timers.sleep(taskPollMsMax, grace.signal);
    }
  } catch (error) {
    signal.throwIfAborted();
    // The guest may not have heard the request, and must not lose its power for a fault of the network.
    if (!grace.signal.aborted && hasCode(error, 'UNREACHABLE', 'NOT_FOUND')) throw error;
    log.info('the guest did not shut down, cutting its power', { server: record.id, error });
    return (await requirePower(parts, record.id)) === 'off';
  }
};

/** Full storage is final. Waiting for room would keep the server from being stopped or rebooted. */
export const download = (
  { host }: MachineParts,
  record: CompleteRecord,
  workspace: Workspace,
  signal: AbortSignal,
): Promise<string> =>
  host.download(record, workspace, signal).catch((thrown: unknown) => {
    throw hasCode(thrown, 'NO_CAPACITY') ? new ShoalError('CONFLICT', thrown.message) : thrown;
  });

export const setPower = async (
  parts: MachineParts,
  id: string,
  wanted: 'running' | 'paused' | 'stopped',
  { graceMs = 0, signal }: PowerOptions & { readonly signal: AbortSignal },
): Promise<void> => {
  const { host, records } = parts;
  const record = requireRecord(parts, id);
  const power = await requirePower(parts, id);
  if (wanted === 'running') {
    if (!record.isStarted) await records.save({ ...record, isStarted: true });
    if (power !== 'running') await host.start(record, signal);
  } else if (wanted === 'paused') {
    if (power === 'off') throw new ShoalError('CONFLICT', `Cannot pause machine ${id}: it is not running`);
    if (power === 'running') await host.pause(record, signal);
  } else {
    const isGentle = power === 'running' && graceMs > 0;
    const isOff = power === 'off' || (isGentle && (await shutDown(parts, record, graceMs, signal)));
    if (!isOff) await host.powerOff(record, signal);
    if (record.isStarted) await records.save({ ...record, isStarted: false });
  }
};
