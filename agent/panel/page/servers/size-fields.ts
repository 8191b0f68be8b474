/** The fields for any number of vCPUs, and any size of memory and disk. */
import { parseSizeField, type WantedSize } from '../../../../proto/client/size.ts';
import { type Size, sizeFields } from '../../../../proto/custom-size.ts';
import { mebibytesText } from '../../../../proto/size-text.ts';
import type { Field, Values } from '../ui/field.ts';

export type SizeName = keyof Size;

const kinds = {
  vcpus: { label: 'vCPUs', errors: /\bcores\b/i },
  ram: { label: 'Memory in MiB', errors: /\bram\b|memory is too small/i },
  disk: { label: 'Disk in GiB', errors: /gigabytes|disk is (too small|smaller)/i },
};

/** As in Proxmox and vSphere, GB of memory or disk is GiB. */
export const parseTypedSize = (name: SizeName, text: string): number =>
  parseSizeField(name, text.replace(/([kmgtp])b$/i, '$1iB'));

export const sizeValues = ({ vcpus, ram, disk }: WantedSize = {}): Values<SizeName> => ({
  vcpus: String(vcpus ?? ''),
  ram: String(ram ?? ''),
  disk: String(disk ?? ''),
});

/** A hidden field is empty. */
const isChanged = (name: SizeName, text: string, base: WantedSize | undefined): boolean =>
  text !== '' && text !== String(base?.[name]);

export const isCustom = (values: Values<SizeName>, base: WantedSize | undefined): boolean =>
  sizeFields.some((name) => isChanged(name, values[name], base));

export const sizeIn = (values: Values<SizeName>): WantedSize =>
  Object.fromEntries(
    sizeFields.filter((name) => values[name]).map((name) => [name, parseTypedSize(name, values[name])]),
  );

/** For a disk of its own. It takes a unit too. */
export const diskField = <Name extends string>(name: Name, label: string, leastGiB: number): Field<Name> => ({
  name,
  label,
  check(text) {
    try {
      return parseTypedSize('disk', text) < leastGiB && `It needs at least ${leastGiB} GiB.`;
    } catch (error) {
      return (error as Error).message;
    }
  },
});

interface SizeRules<Name extends string> {
  readonly isAllowed: boolean;
  readonly initial: WantedSize | undefined;
  /** The chosen flavor. Its own numbers may lie outside the range of custom sizes. */
  baseOf(values: Values<Name>): WantedSize | undefined;
  /** Without a disk, that field is hidden. */
  leastOf(values: Values<Name>): WantedSize;
}

export const customSizeFields = <Name extends string>({
  isAllowed,
  initial,
  baseOf,
  leastOf,
}: SizeRules<Name>): Field<Name | SizeName>[] =>
  sizeFields.map((name) => ({
    name,
    ...kinds[name],
    value: initial?.[name],
    isThird: true,
    isShown: (values) => isAllowed && (name !== 'disk' || leastOf(values).disk !== undefined),
    check(text, values) {
      if (!isCustom(values, baseOf(values))) return false;
      try {
        const [value, least = 0] = [parseTypedSize(name, text), leastOf(values)[name]];
        // A disk of 0 takes the image's size.
        return (
          value > 0 &&
          value < least &&
          `It needs at least ${name === 'ram' ? mebibytesText(least) : `${least} GiB`}.`
        );
      } catch (error) {
        return (error as Error).message;
      }
    },
  }));
