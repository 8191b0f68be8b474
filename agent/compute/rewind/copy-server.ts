/** A new server from a saved one and the content of its disks, by the saga that creates every server. */

import { accessNote } from '../../../proto/copy-result.ts';
import { ShoalError } from '../../../proto/error.ts';
import { newUuid } from '../../../proto/ids.ts';
import { deadline } from '../../base/deadline.ts';
import { keyedSerial } from '../../base/serial.ts';
import type { Images } from '../../image/port.ts';
import type { Formats } from '../../membership/formats.ts';
import type { Members } from '../../membership/port.ts';
import { requireRoom } from '../../membership/storage-room.ts';
import type { NicPlan } from '../../network/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Caller, Volumes } from '../../volume/port.ts';
import type { VolumePlan } from '../create/boot-volumes.ts';
import { drawPassword } from '../create/create-server.ts';
import type { CreatePlan } from '../create/create-state.ts';
import type { Launcher } from '../create/launcher.ts';
import { asNovaQuotaError, badRequestOn } from '../errors.ts';
import { isOpenTo } from '../flavor/flavors.ts';
import { recordTimeoutMs } from '../limits.ts';
import type { ServerQuota } from '../quota/server-quota.ts';
import { pluggedDisksOf } from '../record/disks.ts';
import { firmwareOf } from '../record/firmware-rows.ts';
import { inheritedSerial, serialOf } from '../record/guest-identity.ts';
import { withoutDevices } from '../record/passed-devices.ts';
import { flavorPartition, type Records } from '../record/records.ts';
import type { SavedNic, ServerCopy } from '../record/saved-server.ts';
import type { OwnDisk, Server } from '../record/server.ts';
import { newBuild } from '../record/server-state.ts';
import { findVolume } from '../record/volume-disks.ts';
import type { Ports } from '../server/server-ports.ts';
import { hostNameOf } from '../server/server-request.ts';
import { bootFields, keptFields, serverFields, serverNotes } from './copied-fields.ts';
import { newUserData } from './new-instance.ts';
import { machineNotes, requireChoices, sameMachine } from './same-machine.ts';

export interface CopyParts {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly formats: Pick<Formats, 'has' | 'require'>;
  readonly records: Records;
  readonly launcher: Launcher;
  readonly serverQuota: ServerQuota;
  readonly ports: Ports;
  readonly volumes: Volumes;
  readonly images: Pick<Images, 'find'>;
}

const pollMs = 250;
/** Far more than a restore builds side by side. */
const launchWaitersMax = 256;

const planDisks = ({ formats }: CopyParts, { name, saved, disks: contents, volumeIds }: ServerCopy) => {
  const own: OwnDisk[] = [];
  const copies: NonNullable<CreatePlan['copies']>[number][] = [];
  const volumes: VolumePlan[] = [];
  for (const disk of pluggedDisksOf(saved.record)) {
    const { role, tag } = disk;
    const volumeId = disk.storage === 'volume' && volumeIds?.[disk.volumeId];
    if (volumeId) {
      const { deleteOnTermination, device, isOnBootBus } = disk;
      volumes.push({
        volumeId,
        role: role === 'root' ? role : 'data',
        deleteOnTermination,
        tag,
        device,
        isOnBootBus,
      });
      continue;
    }
    const source = contents[disk.id];
    if (!source && role === 'root')
      throw new ShoalError(
        'CONFLICT',
        `Cannot create server "${name}": the content of its root disk is gone`,
      );
    if (!source) continue;
    if (disk.storage !== 'volume') {
      const id = newUuid();
      own.push({
        ...disk,
        id,
        ...(formats.has('guestIdentity') && { serial: serialOf(disk) }),
        storage: 'replicated',
        state: 'attached',
      });
      copies.push({ diskId: id, source });
      continue;
    }
    const volume = saved.volumes.find(({ id }) => id === disk.volumeId);
    if (!volume) throw new ShoalError('CONFLICT', `Cannot find the record of volume ${disk.volumeId}`);
    volumes.push({
      ...{ volumeId: newUuid(), role: role === 'root' ? role : 'data', deleteOnTermination: true, tag },
      device: disk.device,
      isOnBootBus: disk.isOnBootBus,
      create: {
        source: {
          kind: 'saved',
          saved: volume,
          disk: source,
          serial: inheritedSerial(formats, volume, disk),
          isReadOnly: disk.isReadOnly,
        },
        name: volume.name ? `${name}-${volume.name}`.slice(0, 255) : name,
      },
    });
  }
  return { own, copies, volumes };
};

const planNics = async (
  { ports }: CopyParts,
  caller: Caller,
  nics: readonly SavedNic[],
): Promise<NicPlan[]> => {
  const plans: NicPlan[] = [];
  for (const { securityGroupIds, networkId, portId, isClosed, macAddress } of nics) {
    const planned = await ports
      .plan(caller, [portId ? { portId } : { networkId }], securityGroupIds)
      .catch(badRequestOn('NOT_FOUND'));
    plans.push(
      ...planned.map((plan) => ({
        ...plan,
        ...(isClosed && { isClosed }),
        ...(!portId && (isClosed || securityGroupIds.length > 0) && { isSecured: true }),
        ...(macAddress && { macAddress }),
      })),
    );
  }
  return plans;
};

/** How the copy differs from the saved server, and whether it lets in a key that was withdrawn. */
export const copyNotes = async ({ formats, records }: CopyParts, saved: Server): Promise<string[]> => {
  const { key, userId } = saved;
  const pair = key && (await records.keyPairs.get(userId, key.name));
  return [
    ...machineNotes(formats, saved),
    ...serverNotes(saved),
    ...(key && pair?.publicKey !== key.publicKey
      ? [accessNote(`Its owner no longer has the key pair ${key.name}, but that key still opens the guest.`)]
      : []),
  ];
};

/**
 * What can be checked before the disks exist. A flavor that was deleted may be used again, but not one that was taken
 * from the project. Resolves with notes for the user.
 */
export const checkCopy = async (parts: CopyParts, caller: Caller, saved: Server): Promise<string[]> => {
  const { driver, flavor } = saved;
  if (driver) throw new ShoalError('CONFLICT', `Cannot copy a server of the hypervisor ${driver}`);
  if (saved.macAddress && (await parts.ports.isSealed(caller.projectId)))
    throw new ShoalError(
      'CONFLICT',
      `Cannot seal a copy of server ${saved.id}: it is from release 0.1, and has a NIC without a port`,
    );
  requireRoom(parts.members, 'create a server with replicated disks');
  const now = await parts.records.flavors.get(flavorPartition, flavor.basedOn ?? flavor.id);
  if (now && !caller.isAdmin && !isOpenTo(now, caller.projectId, caller.originalId))
    throw new ShoalError('FORBIDDEN', `This project may no longer use flavor ${flavor.name}`);
  await parts.serverQuota.preview([
    { ...saved, id: newUuid(), projectId: caller.projectId, userId: caller.userId },
  ]);
  return [
    ...(now || flavor.basedOn ? [] : [`Its flavor ${flavor.name} is gone. It has the size that it had.`]),
    ...(await copyNotes(parts, saved)),
  ];
};

/** An installer's images are often deleted while the server lives on. Its copy then lacks those CDs. */
const hardwareForCopy = async ({ images }: CopyParts, { hardware }: Server): Promise<Server['hardware']> => {
  if (!hardware) return undefined;
  const kept = { ...hardware };
  for (const field of ['cdromId', 'extraCdromId'] as const)
    if (kept[field] && (await images.find(kept[field]))?.status !== 'active') delete kept[field];
  return kept;
};

const planCopy = async (parts: CopyParts, caller: Caller, copy: ServerCopy): Promise<CreatePlan> => {
  const { id, name, saved } = copy;
  const hardware = await hardwareForCopy(parts, saved.record);
  const flavor = withoutDevices(saved.record.flavor);
  const { own, copies, volumes } = planDisks(parts, copy);
  const nics = await planNics(parts, caller, copy.nics ?? saved.nics);
  const portIds = nics.map(({ portId }) => portId);
  const isSameMachine = parts.formats.has('guestIdentity');
  const userData = copy.isNewInstance
    ? newUserData(copy.presentUserData ?? saved.boot.userData)
    : isSameMachine
      ? saved.boot.userData
      : null;
  const server: Server = {
    ...newBuild(parts.runtime.clock.wallMs()),
    ...{ id, name, projectId: caller.projectId, userId: caller.userId, hostName: hostNameOf(name, id) },
    description: null,
    tags: [],
    ...keptFields(serverFields, saved.record),
    flavor,
    hardware,
    disks: own,
    ...{ launchIndex: 0, reservationId: `r-${id.slice(0, 8)}`, accessIPv4: '', accessIPv6: '' },
    macAddress: null,
    // An image that took over the id of its own since then is not its image.
    rebuiltAtMs: saved.record.rebuiltAtMs ?? saved.record.createdAtMs,
    bootPortIds: portIds,
    hasConfigDrive: saved.record.hasConfigDrive !== false || nics.length === 0,
    hasUserData: userData !== null,
    ...(volumes.length > 0 && { builder: parts.members.self }),
    ...{ needsAdmission: true, availabilityZone: null, groupId: null },
    ...(isSameMachine && sameMachine(copy, portIds)),
  };
  const boot = {
    ...keptFields(bootFields, saved.boot),
    userData,
    adminPassword: saved.boot.adminPassword || drawPassword(parts.runtime.chance),
  };
  return {
    server,
    boot,
    nics,
    volumes,
    copies,
    ...firmwareOf(saved),
    isAdmin: caller.isAdmin,
    originalId: caller.originalId,
  };
};

const awaitCopy = async (
  { records, runtime }: CopyParts,
  { id, projectId }: Pick<Server, 'id' | 'projectId'>,
  isReady: (now: Server | undefined) => boolean,
  signal?: AbortSignal,
): Promise<void> => {
  while (!isReady(await records.servers.get(projectId, id))) await runtime.timers.sleep(pollMs, signal);
};

/** Its own disks exist when the server is recorded. Its volumes are created after that. */
const hasVolumes =
  ({ server, volumes = [] }: CreatePlan) =>
  (now: Server | undefined): boolean => {
    if (now && volumes.every(({ volumeId }) => findVolume(now, volumeId))) return true;
    if (now?.vmState === 'building') return false;
    throw new ShoalError('CONFLICT', now?.fault?.message ?? `Server ${server.id} was deleted meanwhile`);
  };

const isLaunched = (now: Server | undefined): boolean => {
  if (!now || now.wanted === 'deleted' || now.launchedAtMs !== null) return true;
  if (now.vmState !== 'error') return false;
  throw new ShoalError('CONFLICT', now.fault?.message ?? 'The server could not be built');
};

/** A fork needs all its servers, so it polls only the oldest that has not started. */
export const launchWaiter = (
  parts: CopyParts,
): ((server: Pick<Server, 'id' | 'projectId'>, signal?: AbortSignal) => Promise<void>) => {
  const projects = keyedSerial('the new servers of project', launchWaitersMax);
  return (server, signal) =>
    projects.run(server.projectId, () => awaitCopy(parts, server, isLaunched, signal), signal);
};

export const copyServer = async (
  parts: CopyParts,
  caller: Caller,
  copy: ServerCopy,
  signal?: AbortSignal,
): Promise<void> => {
  if (await parts.records.servers.get(caller.projectId, copy.id)) return;
  requireChoices(parts.formats, copy);
  await checkCopy(parts, caller, copy.saved.record);
  const plan = await planCopy(parts, caller, copy);
  const requests = (plan.volumes ?? []).flatMap(({ create }) => create ?? []);
  await parts.volumes.check(caller, requests).catch(asNovaQuotaError);
  using limit = deadline('record the server', recordTimeoutMs, signal, parts.runtime.timers.after);
  await parts.launcher.launch(plan, limit.signal);
  await awaitCopy(parts, plan.server, hasVolumes(plan), signal);
};
