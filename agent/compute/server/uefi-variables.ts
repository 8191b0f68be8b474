/** Keeps a copy of a server's UEFI variables in the cluster, so that its boot entries follow it to another host. */
import { promisify } from 'node:util';
import { deflate, inflate } from 'node:zlib';
import type { Hypervisor } from '../../hypervisor/port.ts';
import { bootKey, type Records, type Server } from '../records.ts';

interface VariableParts {
  readonly records: Pick<Records, 'uefiVariables'>;
  readonly hypervisor: Pick<Hypervisor, 'readFirmware' | 'writeFirmware'>;
}

/** The guest may be running: the firmware recovers from a half-written store, as it does after a power cut. */
export const saveUefiVariables = async (
  { records, hypervisor }: VariableParts,
  { id, hardware }: Server,
): Promise<void> => {
  const bytes = hardware?.firmware && (await hypervisor.readFirmware(id));
  if (!bytes) return;
  const deflated = (await promisify(deflate)(bytes)).toString('base64');
  if ((await records.uefiVariables.get(id, bootKey))?.deflated !== deflated)
    await records.uefiVariables.put(id, bootKey, { deflated });
};

/** For a machine that is defined. Variables that it has already are newer than the copy. */
export const restoreUefiVariables = async (
  { records, hypervisor }: VariableParts,
  { id, hardware }: Server,
): Promise<void> => {
  if (!hardware?.firmware || (await hypervisor.readFirmware(id))) return;
  const saved = await records.uefiVariables.get(id, bootKey);
  if (saved)
    await hypervisor.writeFirmware(id, await promisify(inflate)(Buffer.from(saved.deflated, 'base64')));
};

/** For a stopped machine, or one that is not defined here. */
export const replaceUefiVariables = async (
  { records, hypervisor }: VariableParts,
  { id }: Server,
  deflated: string,
): Promise<void> => {
  await records.uefiVariables.put(id, bootKey, { deflated });
  if (await hypervisor.readFirmware(id))
    await hypervisor.writeFirmware(id, await promisify(inflate)(Buffer.from(deflated, 'base64')));
};
