/**
 * The file in which OVMF keeps its variables: a firmware volume that begins with a log of authenticated variables.
 * Pure. The layout is that of EDK II's `MdeModulePkg/Include/Guid/VariableFormat.h`. A guest has written the file.
 */
import { ShoalError } from '../../../proto/error.ts';

/** In EFI's byte order, in which the first three groups are little-endian. */
export const guidBytes = (text: string): Buffer =>
  Buffer.concat(
    text.split('-').map((group, place) => {
      const bytes = Buffer.from(group, 'hex');
      return place < 3 ? bytes.reverse() : bytes;
    }),
  );

const authenticatedStore = guidBytes('aaf32c78-947b-439a-a180-2e144ec37792');
const volumeHeader = { length: 48 } as const;
const storeHeader = { size: 16, bytes: 28 } as const;
const header = { state: 2, nameSize: 36, dataSize: 40, vendor: 44, bytes: 60 } as const;
const startMark = 0x55aa;
/** A variable that is being replaced counts until its successor is whole. Flash that was never written reads as ones. */
const states = { added: 0x3f, beingReplaced: 0x3e, erased: 0xff } as const;

export interface VariableName {
  readonly name: string;
  readonly vendor: string;
}

const unusable = (why: string): ShoalError =>
  new ShoalError('CONFLICT', `Cannot change the UEFI variables: ${why}`);

const aligned = (offset: number): number => Math.ceil(offset / 4) * 4;

/** Where the log is, and its entries that are not deleted. */
const logOf = (file: Buffer): { start: number; end: number; entries: Buffer[] } => {
  const base = file.length > volumeHeader.length + 2 ? file.readUInt16LE(volumeHeader.length) : 0;
  const start = aligned(base + storeHeader.bytes);
  if (start > file.length || !authenticatedStore.equals(file.subarray(base, base + storeHeader.size)))
    throw unusable('they have an unknown format');
  const end = base + file.readUInt32LE(base + storeHeader.size);
  if (end < start || end > file.length) throw unusable('they are damaged');
  const entries: Buffer[] = [];
  for (let at = start; at + header.bytes <= end && file.readUInt16LE(at) === startMark;) {
    const state = file[at + header.state];
    const sizes = [header.nameSize, header.dataSize].map((field) => file.readUInt32LE(at + field));
    // After a power cut, as the firmware reads it.
    const isTorn = state === states.erased || sizes.includes(0xffff_ffff);
    const next = isTorn ? at + header.bytes : sizes.reduce((sum, size) => sum + size, at + header.bytes);
    if (next > end) throw unusable('they are damaged');
    if (!isTorn && (state === states.added || state === states.beingReplaced))
      entries.push(file.subarray(at, next));
    at = aligned(next);
  }
  return { start, end, entries };
};

const dataOf = (entry: Buffer): Buffer => entry.subarray(header.bytes + entry.readUInt32LE(header.nameSize));

const isNamed = (entry: Buffer, { name, vendor }: VariableName): boolean =>
  entry
    .subarray(header.vendor, entry.length - dataOf(entry).length)
    .equals(Buffer.concat([guidBytes(vendor), Buffer.from(`${name}\0`, 'utf16le')]));

/**
 * A copy of the file in which one variable has other data. All others, and its attributes and time, stay as they are.
 * Throws CONFLICT if the file is damaged or full, or lacks the variable.
 */
export const withVariable = (
  bytes: Uint8Array,
  variable: VariableName,
  change: (data: Buffer) => Buffer,
): Buffer => {
  const file = Buffer.from(bytes);
  const { start, end, entries } = logOf(file);
  const versions = entries.filter((entry) => isNamed(entry, variable));
  const old = versions.find((entry) => entry[header.state] === states.added) ?? versions.at(-1);
  if (!old) throw unusable(`they have no ${variable.name}, so the guest has removed its Secure Boot keys`);
  const data = change(dataOf(old));
  if (data.equals(dataOf(old))) return file;
  const entry = Buffer.concat([old.subarray(0, old.length - dataOf(old).length), data]);
  entry[header.state] = states.added;
  entry.writeUInt32LE(data.length, header.dataSize);
  const log = Buffer.alloc(end - start, states.erased);
  let at = 0;
  for (const each of [...entries.filter((other) => !versions.includes(other)), entry]) {
    if (at + each.length > log.length) throw unusable('there is no room left');
    at = aligned(at + each.copy(log, at));
  }
  log.copy(file, start);
  return file;
};
