/** A machine's UEFI firmware, and the stores in which it and the TPM remember things between starts. */
import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { unlessAbsent } from '../../base/absent.ts';
import { readFileIfExists, writeFileAtomic } from '../../base/atomic-file.ts';
import { removePath, syncPath } from '../../base/durable-path.ts';
import type { FirmwareStore } from '../firmware-port.ts';
import { machineFiles } from '../machine-folder.ts';
import type { Hardware } from '../port.ts';
import { withCertificates } from '../secure-boot/enrol.ts';
import { grant, type Machine } from './machine.ts';
import { hasSwtpm, readTpmState, writeTpmState } from './tpm.ts';

type VariableStore = Exclude<FirmwareStore, 'tpmState'>;

/**
 * Debian's and Ubuntu's package ovmf. The files must have the same size on every host that a machine moves to. The
 * template for Secure Boot has Microsoft's keys of 2011, which sign Windows and the shim of Linux distributions.
 */
const ovmf: Readonly<Record<VariableStore, Record<'code' | 'template', string>>> = {
  uefiVariables: { code: '/usr/share/OVMF/OVMF_CODE_4M.fd', template: '/usr/share/OVMF/OVMF_VARS_4M.fd' },
  secureVariables: {
    code: '/usr/share/OVMF/OVMF_CODE_4M.secboot.fd',
    template: '/usr/share/OVMF/OVMF_VARS_4M.ms.fd',
  },
};

const storeOf = ({ secureBoot }: Hardware): VariableStore =>
  secureBoot ? 'secureVariables' : 'uefiVariables';

const isInstalled = (store: VariableStore): boolean => Object.values(ovmf[store]).every(existsSync);

/** In the form of `Capabilities.hardware`. */
export const probeFirmware = async (): Promise<string[]> => [
  ...(isInstalled('uefiVariables') ? ['firmware=uefi'] : []),
  ...(isInstalled('secureVariables') ? ['secureBoot'] : []),
  ...((await hasSwtpm()) ? ['tpm'] : []),
];

/** With Secure Boot, only code in System Management Mode may write the variables, so the guest's kernel cannot replace the keys. */
export const firmwareArguments = (hardware: Hardware = {}): string[] => {
  if (!hardware.firmware) return [];
  const store = storeOf(hardware);
  return [
    ...(hardware.secureBoot
      ? ['-machine', 'smm=on', '-global', 'driver=cfi.pflash01,property=secure,value=on']
      : []),
    ...['-drive', `if=pflash,format=raw,readonly=on,file=${ovmf[store].code}`],
    ...['-drive', `if=pflash,format=raw,file=${machineFiles[store]}`],
  ];
};

export const prepareFirmware = async (machine: Machine, hardware: Hardware = {}): Promise<void> => {
  if (!hardware.firmware) return;
  const store = storeOf(hardware);
  if (!isInstalled(store))
    throw new ShoalError(
      'CONFLICT',
      `Cannot start machine ${machine.id} with UEFI: install the package ovmf`,
    );
  const [path, { template }] = [join(machine.folder, machineFiles[store]), ovmf[store]];
  if ((await stat(path).catch(unlessAbsent))?.size !== (await stat(template)).size) {
    const bytes = await readFile(template);
    await writeFileAtomic(path, hardware.secureBoot ? withCertificates(bytes) : bytes, { mode: 0o600 });
  }
  await grant(machine, [machineFiles[store]]);
};

/** Variables that are half written count: the firmware recovers from that, as it does after a power cut. */
export const readFirmware = async (folder: string, store: FirmwareStore): Promise<Uint8Array | undefined> => {
  if (store === 'tpmState') return readTpmState(folder);
  const path = join(folder, machineFiles[store]);
  const [own, template] = await Promise.all(
    [path, ovmf[store].template].map((file) => stat(file).catch(unlessAbsent)),
  );
  if (!own || own.size !== template?.size) return undefined;
  const bytes = await readFileIfExists(path);
  // The file counts as newer than the cluster's copy, so a power cut must not take it back behind that.
  if (bytes) await syncPath(path);
  return bytes;
};

export const writeFirmware = (
  machine: Machine,
  store: FirmwareStore,
  bytes: Uint8Array | undefined,
): Promise<void> => {
  if (store === 'tpmState') return writeTpmState(machine, bytes);
  const path = join(machine.folder, machineFiles[store]);
  return bytes ? writeFileAtomic(path, bytes, { mode: 0o600 }) : removePath(path);
};
