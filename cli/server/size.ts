/** The options that give a server's size: a flavor, numbers, or a flavor with other numbers. */
import { type Command, InvalidArgumentError } from 'commander';
import { parseSizeField, type WantedSize } from '../../proto/client/size.ts';
import type { Size } from '../../proto/custom-size.ts';
import { GiB, MiB, parseSize } from '../../proto/units.ts';
import { say } from '../output.ts';

export interface SizeOptions {
  readonly flavor?: string;
  readonly cpus?: number;
  readonly memory?: number;
  readonly disk?: number;
}

/** GB is a power of 1000, and people who write it for a machine mostly mean GiB. */
export const decimalNote = (field: keyof Size, text: string): string | undefined => {
  const binary = text.replace(/([kmgtp])b\s*$/i, '$1').trim();
  const [value, meant] = [
    parseSizeField(field, text),
    (parseSize(binary) ?? 0) / (field === 'ram' ? MiB : GiB),
  ];
  if (binary === text.trim() || Math.ceil(meant) === value) return undefined;
  const unit = field === 'ram' ? 'MiB' : 'GiB';
  return `Note: ${text} counts in powers of 1000, and gives ${value} ${unit}. For ${Math.ceil(meant)} ${unit}, write ${binary}`;
};

export const sizeParser =
  (field: keyof Size) =>
  (text: string): number => {
    try {
      const note = decimalNote(field, text);
      if (note) say(note);
      return parseSizeField(field, text);
    } catch (error) {
      throw new InvalidArgumentError((error as Error).message);
    }
  };

export const withSizeOptions = (command: Command, defaultFlavor: string): Command =>
  command
    .option('--flavor <flavor>', `name or id (default: ${defaultFlavor})`)
    .option('--cpus <count>', "number of vCPUs (default: the flavor's)", sizeParser('vcpus'))
    .option('--memory <size>', "in MiB, or with a unit such as 4G (default: the flavor's)", sizeParser('ram'))
    .option(
      '--disk <size>',
      "of the root disk, in GiB or with a unit (default: the flavor's)",
      sizeParser('disk'),
    );

/** Undefined if no number is given. */
export const wantedSize = ({ cpus, memory, disk }: SizeOptions): WantedSize | undefined =>
  (cpus ?? memory ?? disk) === undefined ? undefined : { vcpus: cpus, ram: memory, disk };

/** For a command that has no default size. */
export const requireSize = (command: Command): Command =>
  command.hook('preAction', () => {
    const options = command.opts<SizeOptions>();
    if (options.flavor === undefined && !wantedSize(options))
      command.error('error: give --flavor, --cpus, --memory or --disk');
  });
