/** A server's virtual hardware. It can be changed while the server is stopped, and a CD at any time. */
import type { HardwareChange, ServerHardware } from '../../../../proto/rest/compute/hardware.ts';
import { all, compute, glance } from '../api.ts';
import { ignoreNotFound } from '../call.ts';
import { listBootImages } from '../images/image.ts';
import { hasRole } from '../session.ts';
import { type Action, buttons } from '../ui/action.ts';
import { changesTo } from '../ui/changes.ts';
import { openNotice } from '../ui/dialog.ts';
import { choices, type Field, optionsOf } from '../ui/field.ts';
import { openForm } from '../ui/form.ts';
import { nameOf } from '../ui/format.ts';
import { type Children, html } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { card, facts, link, whenLoaded } from '../ui/parts.ts';
import { showSuccess } from '../ui/toast.ts';
import { attachedVolumes } from '../volumes/volume.ts';
import { isReady } from './actions.ts';
import { hardwareLabels, hardwareSettings } from './hardware-labels.ts';
import { isIn, type Server } from './server.ts';

const drives = { cdrom: 'CD drive', cdrom2: 'Second CD drive' } as const;
type Drive = keyof typeof drives;
/** The form offers this many places in the boot order, unless the server uses more. */
const bootPlaces = 3;

const drivesOf = (hardware: ServerHardware): Drive[] =>
  (Object.keys(drives) as Drive[]).filter((drive) => hardware[drive] !== undefined);

const load = async (server: Server) => {
  const { hardware, volumes } = await all({
    hardware: compute
      .call('GET /servers/:serverId/shoal-hardware', { serverId: server.id })
      .then((answer) => answer.hardware),
    volumes: attachedVolumes(server),
  });
  const discs = await Promise.all(
    [hardware.cdrom, hardware.cdrom2].map((image) =>
      image ? glance.call('GET /images/:image', { image }).catch(ignoreNotFound) : undefined,
    ),
  );
  // Compute lists a root volume first.
  const dataVolumes = volumes.slice(server.image === '' ? 1 : 0);
  const bootDevices: Record<string, string> = Object.fromEntries([
    ['disk', 'Root disk'],
    ...drivesOf(hardware).map((drive) => [drive, drives[drive]]),
    ...dataVolumes.map((volume) => [volume.id, `Volume ${nameOf(volume)}`]),
  ]);
  return { hardware, discs, bootDevices };
};

type Loaded = Awaited<ReturnType<typeof load>>;

const change = async (server: Server, hardware: HardwareChange): Promise<void> => {
  const { notes } = await compute.call('PUT /servers/:serverId/shoal-hardware', {
    serverId: server.id,
    body: { hardware },
  });
  if (notes.length === 0) return showSuccess('The change is being made.');
  openNotice(
    'Before you start the server',
    notes.map((note) => html`<p>${note}</p>`),
  );
};

const bootFields = ({ hardware: { boot_order }, bootDevices }: Loaded): Field[] => {
  const options = choices(bootDevices);
  return Array.from(
    { length: Math.max(boot_order.length, Math.min(bootPlaces, options.length)) },
    (_, at) => ({
      name: `boot${at}`,
      label: `Boot device ${at + 1}`,
      options: at === 0 ? options : [...options, { value: '', label: 'None' }],
      value: boot_order[at] ?? '',
      isShown: () => options.length > 1,
    }),
  );
};

const openChange = (server: Server, loaded: Loaded): void => {
  const { hardware } = loaded;
  const boot = bootFields(loaded);
  const selects = hardwareSettings.map((name) => ({
    name,
    label: hardwareLabels[name].title,
    options: choices(hardwareLabels[name].values),
    value: hardware[name],
  }));
  openForm<string>(`Change the hardware of ${server.name}`, {
    intro: 'The disks keep their data, and you can change everything back.',
    isCompact: true,
    fields: [
      ...selects,
      {
        name: 'secure_boot',
        label: 'Secure Boot',
        type: 'checkbox',
        value: hardware.secure_boot,
        errors: /^Secure Boot/,
        onChange: (isOn) => (isOn ? { firmware: 'uefi', machine_type: 'q35' } : {}),
      },
      { name: 'tpm', label: 'TPM 2.0', type: 'checkbox', value: hardware.tpm },
      ...boot,
    ],
    submitLabel: 'Save',
    submit(values) {
      const order = [...new Set(boot.flatMap(({ name }) => values[name] || []))];
      const wanted = {
        ...Object.fromEntries(hardwareSettings.map((name) => [name, values[name]])),
        secure_boot: values.secure_boot !== '',
        tpm: values.tpm !== '',
        ...(order.length > 0 && { boot_order: order }),
      };
      return change(server, changesTo(hardware, wanted));
    },
  });
};

const openChangeCd = async (server: Server, hardware: ServerHardware): Promise<void> => {
  const discs = optionsOf((await listBootImages()).filter(({ disk_format }) => disk_format === 'iso'));
  const present = drivesOf(hardware);
  // A drive can be added only to a stopped server.
  const usable = isIn(server, 'SHUTOFF') ? (Object.keys(drives) as Drive[]) : present;
  const discIn = (drive: string): string => hardware[drive as Drive] ?? '';
  // Such as a community image. Without an option of its own, saving the form would eject it.
  const unlisted = present
    .map((drive) => ({ value: discIn(drive), label: `${drives[drive]}: the current disc` }))
    .filter(({ value }) => value !== '' && !discs.some((disc) => disc.value === value));
  const first = present[0] ?? 'cdrom';
  openForm(`Change the CD of ${server.name}`, {
    fields: [
      {
        name: 'drive',
        label: 'Drive',
        options: usable.map((value) => ({
          value,
          label: drives[value] + (present.includes(value) ? '' : ' (new)'),
        })),
        value: first,
        onChange: (drive) => ({ disc: discIn(drive) }),
      },
      {
        name: 'disc',
        label: 'Disc',
        options: [{ value: '', label: 'None' }, ...unlisted, ...discs],
        value: discIn(first),
        hint: 'Upload ISO files under Images.',
      },
    ],
    submitLabel: 'Save',
    submit: ({ drive, disc }) => change(server, { [drive]: disc || null }),
  });
};

const details = ({ hardware, discs, bootDevices }: Loaded): Children => {
  const discIn = (drive: Drive): Children => {
    const image = discs.find((each) => each?.id === hardware[drive]);
    if (hardware[drive] === null) return 'Empty';
    return image ? link(nameOf(image), 'images', image.id) : 'An image that is deleted or not shared';
  };
  const settings = hardwareSettings.map((name) => {
    const { title, values } = hardwareLabels[name];
    return [title, (values as Record<string, string>)[hardware[name]]];
  });
  return facts({
    ...Object.fromEntries(settings),
    'Secure Boot': hardware.secure_boot ? 'On' : 'Off',
    TPM: hardware.tpm ? 'Version 2.0' : 'None',
    'Boot order': hardware.boot_order.map((device) => bootDevices[device]).join(', '),
    ...Object.fromEntries(drivesOf(hardware).map((drive) => [drives[drive], discIn(drive)])),
  });
};

export const Hardware = ({ server }: { readonly server: Server }): Children =>
  whenLoaded(
    useLive(() => load(server), { inputs: [JSON.stringify(server['os-extended-volumes:volumes_attached'])] }),
    (loaded) => {
      const isStopped = isReady(server, 'SHUTOFF');
      const actions: Action[] = [
        {
          label: 'Change CD',
          when: isStopped || (isReady(server, 'ACTIVE', 'PAUSED') && drivesOf(loaded.hardware).length > 0),
          run: () => openChangeCd(server, loaded.hardware),
        },
        { label: 'Change hardware', when: isStopped, run: () => openChange(server, loaded) },
      ];
      const hint = 'Shut the server down to change its devices or to add a CD drive.';
      return card(
        'Devices',
        html`<div class="stack">
          <div class="two-columns">${details(loaded)}</div>
          ${hasRole('member') && !isIn(server, 'SHUTOFF') && html`<p class="hint">${hint}</p>`}
        </div>`,
        html`<div class="buttons">${buttons(actions)}</div>`,
      );
    },
  );
