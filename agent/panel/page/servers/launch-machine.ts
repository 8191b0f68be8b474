/** The launch form's fields for the system and the size. */
import { smallestFlavor } from '../../../../proto/client/launch.ts';
import { mebibytesText } from '../../../../proto/size-text.ts';
import { openUpload } from '../images/image-forms.ts';
import { buttons } from '../ui/action.ts';
import { type Field, type Option, optionsOf, type Values } from '../ui/field.ts';
import { html } from '../ui/html.ts';
import { imageSource, leastFor, type Source, sourceGroups } from './launch-sources.ts';
import { type Flavor, flavorOption } from './server.ts';
import { customSizeFields, isCustom, type SizeName, sizeValues } from './size-fields.ts';

export type MachineName = 'source' | 'cdrom' | 'flavor' | SizeName;

interface MachineChoices {
  readonly sources: readonly Source[];
  readonly flavors: readonly Flavor[];
  readonly hasCustomSizes: boolean;
}

const notes: Partial<Record<Source['kind'], string>> = {
  system: 'The cloud downloads it at the first launch, which takes a few minutes.',
  iso: 'The server starts from this CD with an empty disk. You install it in the console.',
};

const fits = (flavor: Flavor | undefined, source: Source | undefined): boolean => {
  const { ram = 0, disk = 0 } = leastFor(source);
  return !flavor || (flavor.ram >= ram && (flavor.disk === 0 ? source?.kind !== 'iso' : flavor.disk >= disk));
};

const tooSmall = (source: Source | undefined): string => {
  const { ram, disk } = leastFor(source);
  const needs = [ram && `${mebibytesText(ram)} of memory`, disk && `${disk} GiB of disk`].filter(Boolean);
  return `This size has too little disk or memory for the image, which needs ${needs.join(' and ') || 'a disk'}.`;
};

/** If none is likely to be large enough, the largest that the API takes, or any to start from. */
const defaultFlavor = (flavors: readonly Flavor[], source: Source | undefined): Flavor | undefined =>
  smallestFlavor(flavors, source?.sizes) ?? flavors.findLast((flavor) => fits(flavor, source)) ?? flavors[0];

/** `wanted` is the id of the source to preselect. */
export const machineFields = (
  { sources, flavors, hasCustomSizes }: MachineChoices,
  wanted: string | null,
  addSource: (source: Source) => void,
): Field<MachineName>[] => {
  const sourceOf = (id: string | null): Source | undefined => sources.find((each) => each.id === id);
  const flavorOf = (id: string): Flavor | undefined => flavors.find((each) => each.id === id);
  const optionsOfKind = (kind: string): Option[] => optionsOf(sources.filter((each) => each.kind === kind));
  const first = sourceOf(wanted) ?? sources[0];
  const initial = defaultFlavor(flavors, first);
  const hasOwnNumbers = (values: Values<MachineName>): boolean => isCustom(values, flavorOf(values.flavor));

  /** The default size follows the source. The user's own numbers stay, and so does their flavor if it is large enough. */
  const sizeFor = (source: Source | undefined, values: Values<MachineName>): Partial<Values<MachineName>> => {
    const [chosen, next] = [flavorOf(values.flavor), defaultFlavor(flavors, source)];
    const isOwn = chosen !== defaultFlavor(flavors, sourceOf(values.source)) && fits(chosen, source);
    return isOwn || hasOwnNumbers(values) ? {} : { flavor: next?.id ?? '', ...sizeValues(next) };
  };

  return [
    {
      name: 'source',
      label: 'Image',
      options: Object.entries(sourceGroups).flatMap(([kind, group]) =>
        optionsOfKind(kind).map((each) => ({ ...each, group })),
      ),
      value: first?.id,
      errors: /^(?!.*(flavor|gigabytes)).*(image|volume)/i,
      onChange: (id, values) => sizeFor(sourceOf(id), values),
      below(values, set) {
        const run = (): void =>
          openUpload((image) => {
            const source = imageSource(image);
            addSource(source);
            set({ source: source.id, ...sizeFor(source, values) });
          });
        const note = notes[sourceOf(values.source)?.kind ?? 'image'];
        return html`${note && html`<p class="hint">${note}</p>`}<div class="buttons">
          ${buttons([{ label: 'Upload image', icon: 'upload', run }])}<small>Your own cloud image, or an ISO to install from.</small>
        </div>`;
      },
    },
    {
      name: 'cdrom',
      label: 'Second CD',
      options: [{ value: '', label: 'None' }, ...optionsOfKind('iso')],
      hint: 'For drivers, such as virtio-win for Windows.',
      isShown: ({ source }) => sourceOf(source)?.kind === 'iso',
    },
    {
      name: 'flavor',
      label: 'Size',
      type: 'cards',
      options: flavors.map(flavorOption),
      value: initial?.id ?? '',
      hint:
        hasCustomSizes && 'Start from one, and change any of its numbers. They also take a unit, as in 6 GB.',
      errors: hasCustomSizes ? /flavor/i : /flavor|cores|\bram\b/i,
      onChange: (id) => sizeValues(flavorOf(id)),
      check: (id, values) =>
        !hasOwnNumbers(values) &&
        !fits(flavorOf(id), sourceOf(values.source)) &&
        tooSmall(sourceOf(values.source)),
    },
    ...customSizeFields<MachineName>({
      isAllowed: hasCustomSizes,
      initial,
      baseOf: ({ flavor }) => flavorOf(flavor),
      leastOf: ({ source }) => leastFor(sourceOf(source)),
    }),
  ];
};
