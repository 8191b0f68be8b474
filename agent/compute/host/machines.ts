/** Turns a server into a machine on this host, and supplies what it needs to run: its base image and its NICs. */
import { existsSync } from 'node:fs';
import { hasCode } from '../../../proto/error.ts';
import { GiB } from '../../../proto/units.ts';
import type { PortDetails } from '../../network/port.ts';
import { defaultUserNic } from '../hypervisor/devices.ts';
import type { Hypervisor, MachineDefinition } from '../hypervisor/port.ts';
import { buildConfigDrive } from '../metadata/config-drive.ts';
import { type InstanceParts, loadInstance } from '../metadata/instance.ts';
import type { Server } from '../records.ts';
import type { BaseImages } from '../server/base-images.ts';
import { bindingOf } from '../server/server-ports.ts';
import type { ImageFiles } from './image-files.ts';
import { hasFabric, nicOf, syncNics } from './machine-nics.ts';

export interface MachineParts extends InstanceParts {
  readonly hypervisor: Hypervisor;
  readonly imageFiles: ImageFiles;
  readonly baseImages: BaseImages;
}

interface Machines {
  define(server: Server, signal: AbortSignal): Promise<MachineDefinition>;
  start(server: Server, signal: AbortSignal): Promise<void>;
  /** The periodic check of a machine whose power state is as it should be. */
  maintain(server: Server, signal: AbortSignal): Promise<void>;
}

export const baseFilesOf = (machine: MachineDefinition | undefined): string[] =>
  machine?.disks.flatMap(({ source }) => (source.kind === 'image' ? source.baseFile : [])) ?? [];

/** A guest finds the metadata service through DHCPv4 on its first NIC. */
const reachesMetadata = ([first]: readonly PortDetails[]): boolean =>
  first?.subnets.some(({ ipVersion, enableDhcp }) => ipVersion === 4 && enableDhcp) ?? false;

export const openMachines = (parts: MachineParts): Machines => {
  const { hypervisor, imageFiles, baseImages } = parts;

  const restoreBase = async (server: Server, signal: AbortSignal): Promise<void> => {
    if (baseFilesOf(await hypervisor.definition(server.id)).every((path) => existsSync(path))) return;
    parts.runtime.log.warn('fetching a missing base image again', { server: server.id });
    await imageFiles.fetch(await baseImages.retain(server), signal);
  };

  /** Format 1 built machines without retaining their image, which may be deleted by now. */
  const retainOldBase = async (server: Server): Promise<void> => {
    await baseImages.retain(server).catch((thrown: unknown) => {
      if (!hasCode(thrown, 'NOT_FOUND')) throw thrown;
    });
    await parts.records.servers.change(
      server.projectId,
      server.id,
      (current) => current && { ...current, isBaseRetained: true },
    );
  };

  return {
    async define(server, signal) {
      const { id, flavor, macAddress } = server;
      const image = await imageFiles.fetch(await baseImages.retain(server), signal);
      const sizeBytes = Math.max(flavor.diskGiB * GiB, image.virtualBytes);
      if (server.bootPortIds?.length) await parts.ports.rebind(bindingOf(parts.members, server));
      const isUserMode = !hasFabric(hypervisor);
      const instance = { ...(await loadInstance(parts, server)), isUserMode };
      const needsDrive = server.hasConfigDrive !== false || isUserMode || !reachesMetadata(instance.ports);
      return hypervisor.define(
        {
          id,
          vcpus: flavor.vcpus,
          memoryMiB: flavor.memoryMiB,
          disks: [
            {
              id: 'root',
              source: { kind: 'image', baseFile: image.path, baseFormat: image.format, sizeBytes },
            },
          ],
          nics:
            macAddress === null
              ? instance.ports.map((port) => nicOf(hypervisor, port))
              : [defaultUserNic(macAddress, server.hostName)],
          configDrive: needsDrive ? buildConfigDrive(instance, parts.runtime.clock.wallMs()) : null,
        },
        signal,
      );
    },
    async start(server, signal) {
      await restoreBase(server, signal);
      await syncNics(parts, server, signal);
      signal.throwIfAborted();
      await hypervisor.setPower(server.id, 'running');
    },
    async maintain(server, signal) {
      await syncNics(parts, server, signal);
      if (!server.isBaseRetained) await retainOldBase(server);
      await restoreBase(server, signal);
    },
  };
};
