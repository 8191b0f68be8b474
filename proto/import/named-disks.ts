/**
 * Opens the disks that a libvirt domain, a `.vmx` or a Proxmox `.conf` names. Their paths belong to another host and are never
 * opened: a disk is the file of the same name in one folder, or the one that the user gives for it.
 */
import { otherKindOf } from '../disk-format/inspect-misfits.ts';
import { ShoalError } from '../error.ts';
import { bytes } from '../size-text.ts';
import { formatOf, type OpenedDisk, openDiskFile, readerOfFiles } from './disk-file.ts';
import { baseName, headOf, type Input, type InputFile } from './input.ts';
import { type Machine, type Pairs, quoted, type Reader, type SourceDisk, unsupported } from './machine.ts';

/** Its label is its target, such as `vda` or `scsi0`. */
export interface NamedDisk extends Omit<SourceDisk, 'sizeBytes'> {
  /** Undefined for a network disk. */
  readonly path: string | undefined;
  readonly format: string | undefined;
  readonly statedBytes?: number;
}

export interface DiskPlaces {
  readonly diskDir: string;
  /** Paths by target. */
  readonly disk: Pairs;
}

const readFormats = ['raw', 'qcow2', 'vmdk'];

/** A guest can write any header to its raw disk, so the content alone never decides. The user's name for the file does. */
const isNamedAs = (format: string, path = ''): boolean =>
  path.endsWith(`.${format}`) || (format === 'raw' && /^\/dev\/(?!shm\/)/.test(path));

/** A disk that the host passed through has the sectors of its device, which no descriptor states. A GPT starts in the second. */
const hasLargeSectors = async (file: InputFile): Promise<boolean> => {
  const head = await headOf(file, 8192);
  const isGptAt = (at: number): boolean => new TextDecoder().decode(head.subarray(at, at + 8)) === 'EFI PART';
  return isGptAt(4096) && !isGptAt(512);
};

export const openNamedDisks = async (
  name: string,
  machine: Machine<NamedDisk>,
  input: Input,
  places: DiskPlaces,
): Promise<Reader> => {
  const given = new Map(Object.entries(places.disk));
  const targets = machine.disks.map(({ label }) => label);
  const unknown = [...given.keys()].find((target) => !targets.includes(target));
  if (unknown !== undefined)
    throw unsupported(name, `it has no disk ${quoted(unknown)}. Its disks are ${targets.join(', ')}`);
  const fileNames = machine.disks.map(({ label, path }) =>
    given.has(label) ? undefined : path && baseName(path),
  );
  const disks: OpenedDisk[] = [];
  const notes = [...machine.notes];
  const owners = new Map<unknown, string>();
  for (const [index, { label, format, statedBytes = 0, ...disk }] of machine.disks.entries()) {
    const [path, fileName] = [given.get(label), fileNames[index]];
    const remedy = `Give its file with --disk ${label}=PATH`;
    if (fileName && fileNames.lastIndexOf(fileName) !== index)
      throw unsupported(name, `disk ${label} and another one are both named ${quoted(fileName)}. ${remedy}`);
    const folder = input.folder(path === undefined ? places.diskDir : input.split(path).folder);
    const stored =
      path === undefined ? fileName && (await folder.find(fileName)) : await input.openNamed(path);
    if (!stored)
      throw new ShoalError(
        'NOT_FOUND',
        fileName
          ? `Cannot find ${quoted(fileName)} for disk ${label} in ${quoted(places.diskDir)}. ${remedy}, or its folder with --disk-dir`
          : `Cannot find disk ${label}, which is not a file. ${remedy}`,
      );
    // Disks on two datastores often have one name, and the folder holds only one of them.
    const owner = owners.get(stored);
    if (owner !== undefined && given.has(owner) !== given.has(label))
      throw unsupported(
        name,
        `disks ${owner} and ${label} would both be ${quoted(stored.name)}. Give the other file with --disk ${given.has(label) ? owner : label}=PATH`,
      );
    owners.set(stored, label);
    const actual = await formatOf(stored);
    // For other formats, `openDiskFile` has the remedy.
    if (format && format !== actual && readFormats.includes(actual) && !isNamedAs(actual, path))
      throw unsupported(
        stored.name,
        `its format is ${actual}, but the descriptor gives disk ${label} the format ${quoted(format)}. If you have converted it, give it with --disk and end its name with .${actual}`,
      );
    const file = await openDiskFile(stored, folder);
    if (await stored.hasWriter?.())
      notes.push(
        `QEMU has disk ${label} open for writing. Shut the machine down first, or the copy may be inconsistent.`,
      );
    if (file.sizeBytes < statedBytes)
      notes.push(
        `Disk ${label} has ${bytes(file.sizeBytes)}, and the descriptor states ${bytes(statedBytes)}. Its copy may be incomplete.`,
      );
    if (actual === 'raw' && (await hasLargeSectors(stored)))
      notes.push(
        `Disk ${label} is partitioned for sectors of 4096 bytes. A server has sectors of 512, so the guest will not find these partitions.`,
      );
    const otherKind = actual === 'raw' && otherKindOf(await headOf(stored, 1024));
    if (otherKind) notes.push(`Disk ${label} is copied as a raw disk, but seems to be ${otherKind}.`);
    disks.push({ ...disk, label: `${label}, ${stored.name}`, file, sizeBytes: file.sizeBytes });
  }
  return readerOfFiles({ ...machine, disks, notes });
};
