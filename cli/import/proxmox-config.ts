/** The `qemu-server.conf` in a Proxmox backup. Pure. */
import {
  type Bus,
  countOf,
  type Machine,
  macOf,
  type SourceDisk,
  type SourceNic,
  unsupported,
  withBootDiskFirst,
} from './machine.ts';

/** `device` is its name in the archive. */
export type ProxmoxDisk = SourceDisk & { readonly device: string };

const diskKey = /^(ide|sata|scsi|virtio)\d+$/;
const byKey = ([a]: readonly string[], [b]: readonly string[]): number =>
  (a ?? '').localeCompare(b ?? '', 'en', { numeric: true });

/** `local:vm-1-disk-0,size=8G`. The value without a key is under `first`. */
const optionsOf = (value: string | undefined, first: string): Map<string, string> =>
  new Map(
    (value?.split(',') ?? []).map((option) => {
      const at = option.indexOf('=');
      return [at < 0 ? first : option.slice(0, at).trim(), option.slice(at + 1).trim()];
    }),
  );

/** `virtio=BC:24:11:00:00:01,bridge=vmbr0,tag=20`. */
const nicOf = (name: string, value: string): SourceNic => {
  const options = optionsOf(value, 'model');
  const model =
    options.get('model') ??
    [...options.keys()].find((key) => /^(virtio|e1000|i825|ne2k|pcnet|rtl|vmxnet)/.test(key)) ??
    '';
  return {
    network: [options.get('bridge') ?? 'user', options.get('tag')].filter(Boolean).join('.'),
    macAddress: macOf(name, options.get('macaddr') ?? options.get(model)),
    model,
    isDown: options.get('link_down') === '1',
  };
};

const busOf = (key: string, controller = 'lsi'): Bus => {
  const bus = key.replace(/\d+$/, '') as Bus;
  return bus === 'scsi' && !controller.startsWith('virtio') ? 'sata' : bus;
};

/** `sizes` has the archive's devices by name. */
export const parseProxmoxConfig = (
  name: string,
  text: string,
  sizes: ReadonlyMap<string, number>,
): Machine<ProxmoxDisk> => {
  // Snapshots and pending changes follow in sections.
  const current = text.split(/^\[/m, 1)[0] ?? '';
  const config = new Map(
    Array.from(current.matchAll(/^([a-z]\w*):(.*)$/gm), ([, key = '', value = '']) => [key, value.trim()]),
  );
  const entries = [...config].sort(byKey);
  if ((config.get('arch') ?? 'x86_64') !== 'x86_64')
    throw unsupported(name, 'it is an ARM machine, and shoal runs x86 guests');
  const notes: string[] = [];
  const disks = entries.flatMap(([key, value]): ProxmoxDisk[] => {
    if (!diskKey.test(key)) return [];
    const device = [`drive-${key}`, key].find((each) => sizes.has(each));
    if (device)
      return [
        { label: key, device, sizeBytes: sizes.get(device) ?? 0, bus: busOf(key, config.get('scsihw')) },
      ];
    const options = optionsOf(value, 'file');
    if (options.get('file') !== 'none')
      notes.push(
        options.get('media') === 'cdrom'
          ? `The CD ${key} is left out.`
          : `The disk ${key} is not in the backup, and is left out.`,
      );
    return [];
  });
  for (const device of sizes.keys())
    if (!/^drive-(efidisk|tpmstate)/.test(device) && !disks.some((disk) => disk.device === device))
      notes.push(`The backup's device ${device} is not a disk of the machine, and is left out.`);
  const passed = entries.map(([key]) => key).filter((key) => /^((hostpci|usb|virtiofs)\d+|args)$/.test(key));
  if (passed.length > 0) notes.push(`These settings are left out: ${passed.join(', ')}.`);
  const bootKeys = [
    ...(optionsOf(config.get('boot'), 'legacy').get('order')?.split(';') ?? []),
    config.get('bootdisk'),
  ];
  const boot = bootKeys.map((key) => disks.find(({ label }) => label === key)).find(Boolean);
  const count = (key: string): number => countOf(name, `the setting ${key}`, config.get(key) ?? '1');
  const isUefi = config.get('bios') === 'ovmf';
  return {
    name: config.get('name') ?? '',
    vcpus: config.has('vcpus') ? count('vcpus') : count('sockets') * count('cores'),
    memoryMiB: countOf(
      name,
      'the size of the memory',
      optionsOf(config.get('memory'), 'current').get('current') ?? '512',
    ),
    isUefi,
    isQ35: /q35/.test(config.get('machine') ?? ''),
    hasSecureBoot: isUefi && optionsOf(config.get('efidisk0'), 'file').get('pre-enrolled-keys') === '1',
    hasTpm: config.has('tpmstate0'),
    isWindows: config.get('ostype')?.startsWith('w') ?? false,
    disks: withBootDiskFirst(disks, boot, notes),
    nics: entries.flatMap(([key, value]) => (/^net\d+$/.test(key) ? nicOf(name, value) : [])),
    notes,
  };
};
