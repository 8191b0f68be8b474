/** Decides whether a whole file is a disk of the declared format. This is stricter than an upload, which only stores it. */

import type { Finding } from '../../../proto/disk-format/finding.ts';
import { otherKindOf } from '../../../proto/disk-format/inspect-misfits.ts';
import { ShoalError } from '../../../proto/error.ts';
import { type Declared, detect, judge, withTail } from '../inspect.ts';
import { headBytesMax, tailBytesMax } from '../limits.ts';
import { faultOf } from './faults.ts';
import type { FileView } from './file-view.ts';

export const unusable = (reason: string): ShoalError => new ShoalError('BAD_REQUEST', reason);

/** A guest may encrypt its own disk, a fixed VHD is a raw disk with a footer, and a hybrid ISO has a boot sector. */
const isAlsoRaw = ({ format }: Finding, head: Buffer): boolean =>
  format === 'luks' ||
  (format === 'vhd' && detect(head).length === 0) ||
  (format === 'iso' && head.readUInt16BE(510) === 0x55aa);

/** An archive is returned as it is, to be unpacked. Throws BAD_REQUEST and UNSUPPORTED_MEDIA. */
export const identify = async (file: FileView, declared: Declared): Promise<Finding> => {
  const head = await file.read(0, headBytesMax);
  const findings = withTail(
    detect(head),
    await file.read(Math.max(0, file.bytes - tailBytesMax), tailBytesMax),
  );
  judge(findings, { ...declared, lenient: true }, file.bytes);
  const wanted = declared.diskFormat === 'ami' ? 'raw' : declared.diskFormat;
  const raw: Finding = { format: 'raw', virtualBytes: file.bytes };
  const found = findings.find((finding) => !(wanted === 'raw' && isAlsoRaw(finding, head))) ?? raw;
  if (found.isArchive) return found;

  const mismatch = (actual: string): ShoalError =>
    unusable(`its disk format is declared as ${declared.diskFormat}, but the data is ${actual}`);
  const other = found === raw && otherKindOf(head);
  if (other) throw mismatch(other);
  // An OVA states its disk's format itself.
  const mayDiffer = declared.lenient || declared.containerFormat === 'ova';
  const areDisks = wanted !== 'iso' && !['raw', 'iso', 'luks'].includes(found.format);
  if (found.format !== wanted && !(mayDiffer && areDisks)) throw mismatch(found.format);
  const fault = await faultOf(found.format, file, head);
  if (fault) throw unusable(fault);
  return found;
};
