/**
 * A machine's TPM 2.0. The emulator, swtpm, starts inside the machine's confinement, with its user, cgroups, namespaces
 * and lock. The two processes end together, without help from the agent:
 *
 *   QEMU ── supervisor ── swtpm      the kernel kills each when its parent ends, and the supervisor kills QEMU
 *
 * QEMU carries the TPM's whole state in the memory of a machine that is migrated or suspended.
 */
import { chown, constants, lstat, open } from 'node:fs/promises';
import { join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { KiB } from '../../../proto/units.ts';
import { writeFileAtomic } from '../../base/atomic-file.ts';
import { makeFolder, movePath, removePath, syncPath } from '../../base/durable-path.ts';
import { machineFiles } from '../machine-folder.ts';
import type { Hardware } from '../port.ts';
import { findProgram } from '../program.ts';
import { grant, type Machine } from './machine.ts';

/** swtpm replaces it by renaming, so a reader never sees half a change. */
const stateFile = `${machineFiles.tpm}/tpm2-00.permall`;
/** A TPM has 173 KiB of memory. With a full UEFI variable store, this still fits in one row of a table. */
const stateBytesMax = 224 * KiB;
/** The header ends with the length of the whole file. */
const headerBytes = 10;

/** $1 is the socket, $2 the state's folder, and the rest QEMU's command. swtpm's daemon mode would leave the machine's folder. */
const script = `
rm -f "$1"
setpriv --pdeathsig KILL bash --norc -c '
  ((PPID == $0)) || exit
  setpriv --pdeathsig KILL swtpm socket --tpm2 --terminate --ctrl "type=unixio,path=$1,mode=0600" --tpmstate "dir=$2,mode=0600"
  echo "swtpm ended with status $?"
  kill -KILL $0' $$ "$1" "$2" &
until [[ -S $1 ]]; do sleep 0.02; done
shift 2; exec "$@"`;

export const hasSwtpm = async (): Promise<boolean> => Boolean(await findProgram('swtpm'));

/** What goes before QEMU's command. */
export const tpmPrefix = ({ tpm }: Hardware = {}): string[] =>
  tpm ? ['bash', '--norc', '-ec', script, 'shoal-machine', machineFiles.tpmSocket, machineFiles.tpm] : [];

export const tpmArguments = ({ tpm, tpmModel }: Hardware = {}): string[] =>
  tpm
    ? [
        ...['-chardev', `socket,id=swtpm,path=${machineFiles.tpmSocket}`],
        ...['-tpmdev', 'emulator,id=tpm,chardev=swtpm', '-device', `${tpmModel ?? 'tpm-tis'},tpmdev=tpm`],
      ]
    : [];

/** The machine's user owns the folder, so the entry may be a link, a pipe or a huge file. A power cut may have cut it short. */
export const readTpmState = async (folder: string): Promise<Uint8Array | undefined> => {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  await using file = await open(join(folder, stateFile), flags).catch((error: NodeJS.ErrnoException) => {
    if (!['ENOENT', 'ELOOP', 'ENXIO'].includes(error.code ?? '')) throw error;
    return undefined;
  });
  const stats = await file?.stat();
  if (!file || !stats?.isFile() || stats.size < headerBytes || stats.size > stateBytesMax) return undefined;
  const { buffer, bytesRead } = await file.read(Buffer.alloc(stats.size), 0, stats.size, 0);
  // swtpm does not sync. A power cut must not bring back a state that is older than the cluster's copy.
  await file.sync();
  await syncPath(join(folder, machineFiles.tpm));
  return bytesRead === stats.size && buffer.readUInt32BE(headerBytes - 4) === bytesRead ? buffer : undefined;
};

/** Resolves with the machine's user. */
const createStateFolder = async (machine: Machine): Promise<number | undefined> => {
  const [uid, path] = [await grant(machine, []), join(machine.folder, machineFiles.tpm)];
  await makeFolder(path);
  if (uid !== undefined) await chown(path, uid, uid);
  return uid;
};

export const writeTpmState = async (machine: Machine, bytes: Uint8Array | undefined): Promise<void> => {
  const { folder } = machine;
  if (!bytes) return removePath(join(folder, machineFiles.tpm));
  await createStateFolder(machine);
  // Made where the machine's user cannot put a link in its place.
  const staged = `${machineFiles.tpm}.new`;
  await writeFileAtomic(join(folder, staged), bytes, { mode: 0o600 });
  await grant(machine, [staged]);
  await movePath(join(folder, staged), join(folder, stateFile));
};

export const prepareTpm = async (machine: Machine, { tpm }: Hardware = {}): Promise<void> => {
  if (!tpm) return;
  if (!(await hasSwtpm()))
    throw new ShoalError(
      'CONFLICT',
      `Cannot start machine ${machine.id} with a TPM: install the package swtpm`,
    );
  const state = await readTpmState(machine.folder);
  if (!state) await writeTpmState(machine, undefined);
  const uid = await createStateFolder(machine);
  // A copy of the data directory may have lost the owners.
  if (state && uid !== undefined && (await lstat(join(machine.folder, stateFile))).uid !== uid)
    await writeTpmState(machine, state);
};
