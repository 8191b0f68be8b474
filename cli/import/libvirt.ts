/**
 * A libvirt domain, as `virsh dumpxml` prints it. Its paths belong to another host and are never opened: a disk is the file
 * of the same name in one folder, or the one that the user gives for it.
 */
import { dirname, posix } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { MiB } from '../../proto/units.ts';
import { childOf, childrenOf, textOf, type XmlNode } from '../../proto/xml.ts';
import type { Pairs } from '../command/values.ts';
import { attributeOf, descendantsOf } from './descriptor-xml.ts';
import { formatOf, type OpenedDisk, openDiskFile, readerOfFiles } from './disk-file.ts';
import type { Input } from './input.ts';
import {
  type Bus,
  countOf,
  type Machine,
  macOf,
  quoted,
  type Reader,
  type SourceNic,
  unsupported,
  withBootDiskFirst,
} from './machine.ts';

interface DomainDisk {
  /** Its target, such as `vda`. */
  readonly label: string;
  readonly bus: Bus;
  /** Undefined for a network disk. */
  readonly path: string | undefined;
  readonly format: string | undefined;
  readonly bootOrder: number;
}

const settingOf = (node: XmlNode | undefined, child: string, ...names: string[]): string | undefined =>
  names.map((name) => attributeOf(node && childOf(node, child), name)).find(Boolean);

/** `KB` is 1,000 bytes, and `K` and `KiB` are 1,024. */
const memoryMiBOf = (name: string, node: XmlNode | undefined): number => {
  const unit = attributeOf(node, 'unit') ?? 'KiB';
  const [known, prefix = 'b', suffix] = /^(?:b|bytes?|([kmgt])(b|ib)?)$/.exec(unit.toLowerCase()) ?? [];
  if (!known) throw unsupported(name, `the unit ${quoted(unit)} is unknown`);
  const unitBytes = (suffix === 'b' ? 1000 : 1024) ** 'bkmgt'.indexOf(prefix);
  return Math.ceil((countOf(name, 'the size of the memory', node?.text) * unitBytes) / MiB);
};

const busOf = (devices: XmlNode, disk: XmlNode, target: string): Bus => {
  const bus = settingOf(disk, 'target', 'bus') ?? { vd: 'virtio', hd: 'ide', sd: 'scsi' }[target.slice(0, 2)];
  if (bus === 'virtio' || bus === 'ide') return bus;
  const index = settingOf(disk, 'address', 'controller') ?? '0';
  const controller = childrenOf(devices, 'controller').find(
    (each) => attributeOf(each, 'type') === 'scsi' && (attributeOf(each, 'index') ?? '0') === index,
  );
  return bus === 'scsi' && attributeOf(controller, 'model')?.startsWith('virtio') ? 'scsi' : 'sata';
};

/** As libvirt orders them: each bus where it first occurs, and its disks by their targets. */
const disksOf = (name: string, devices: XmlNode, notes: string[]): readonly DomainDisk[] => {
  const disks = childrenOf(devices, 'disk').flatMap((disk): DomainDisk[] => {
    const label = settingOf(disk, 'target', 'dev');
    if (!label) throw unsupported(name, 'one of its disks has no target');
    if (['cdrom', 'floppy'].includes(attributeOf(disk, 'device') ?? '')) {
      if (settingOf(disk, 'source', 'file', 'dev', 'volume', 'name'))
        notes.push(`The CD or floppy ${label} is left out.`);
      return [];
    }
    const [path, format] = [
      settingOf(disk, 'source', 'file', 'dev', 'volume'),
      settingOf(disk, 'driver', 'type'),
    ];
    return [
      {
        label,
        path,
        format,
        bus: busOf(devices, disk, label),
        bootOrder: Number(settingOf(disk, 'boot', 'order')),
      },
    ];
  });
  const rankOf = (bus: Bus): number => disks.findIndex((disk) => disk.bus === bus);
  const sorted = disks.toSorted(
    (a, b) =>
      rankOf(a.bus) - rankOf(b.bus) ||
      a.label.length - b.label.length ||
      a.label.localeCompare(b.label, 'en'),
  );
  const [boot] = disks.filter(({ bootOrder }) => bootOrder > 0).sort((a, b) => a.bootOrder - b.bootOrder);
  return withBootDiskFirst(sorted, boot, notes);
};

const nicOf = (name: string, nic: XmlNode): SourceNic => {
  const network = settingOf(nic, 'source', 'network', 'bridge', 'dev') ?? attributeOf(nic, 'type') ?? '';
  const tag = settingOf(childOf(nic, 'vlan'), 'tag', 'id');
  return {
    network: tag ? `${network}.${tag}` : network,
    macAddress: macOf(name, settingOf(nic, 'mac', 'address')),
    model: settingOf(nic, 'model', 'type') ?? 'rtl8139',
    isDown: settingOf(nic, 'link', 'state') === 'down',
  };
};

export const parseDomain = (name: string, domain: XmlNode): Machine<DomainDisk> => {
  const [os, devices, vcpu] = ['os', 'devices', 'vcpu'].map((child) => childOf(domain, child));
  if (!os || !devices) throw unsupported(name, 'it lacks <os> or <devices>');
  if (textOf(os, 'type') !== 'hvm')
    throw unsupported(name, 'it is a container or a paravirtual guest, and must have the type hvm');
  const arch = settingOf(os, 'type', 'arch') ?? 'x86_64';
  if (arch !== 'x86_64' && arch !== 'i686')
    throw unsupported(name, `it is a machine for ${quoted(arch)}, and shoal runs x86 guests`);
  const notes: string[] = [];
  if (childOf(os, 'kernel'))
    notes.push('It boots a kernel from its host, which is left out. Its first disk needs a boot loader.');
  for (const device of ['hostdev', 'filesystem'])
    if (childOf(devices, device)) notes.push(`Its <${device}> devices are left out.`);
  const keys = descendantsOf(os, 'feature').find(
    (feature) => attributeOf(feature, 'name') === 'enrolled-keys',
  );
  const hasKeys = keys
    ? attributeOf(keys, 'enabled') === 'yes'
    : /VARS.*\.(ms|secboot)\./.test(settingOf(os, 'nvram', 'template') ?? '');
  const osIds = descendantsOf(childOf(domain, 'metadata'), 'os').map((each) => attributeOf(each, 'id'));
  return {
    name: textOf(domain, 'name') ?? '',
    vcpus: countOf(name, 'the number of CPUs', attributeOf(vcpu, 'current') ?? vcpu?.text ?? '1'),
    memoryMiB: memoryMiBOf(name, childOf(domain, 'memory')),
    isUefi:
      attributeOf(os, 'firmware') === 'efi' ||
      settingOf(os, 'loader', 'type') === 'pflash' ||
      /ovmf/i.test(textOf(os, 'loader') ?? ''),
    isQ35: /q35/.test(settingOf(os, 'type', 'machine') ?? ''),
    hasSecureBoot: hasKeys,
    hasTpm: childOf(devices, 'tpm') !== undefined,
    isWindows:
      osIds.some((id) => id?.includes('microsoft.com/win')) ||
      descendantsOf(childOf(domain, 'features'), 'hyperv').length > 0,
    disks: disksOf(name, devices, notes),
    nics: childrenOf(devices, 'interface').map((nic) => nicOf(name, nic)),
    notes,
  };
};

export interface DiskPlaces {
  readonly diskDir: string;
  /** Paths by target. */
  readonly disk: Pairs;
}

export const openDomain = async (
  name: string,
  domain: XmlNode,
  input: Input,
  places: DiskPlaces,
): Promise<Reader> => {
  const machine = parseDomain(name, domain);
  const given = new Map(Object.entries(places.disk));
  const targets = machine.disks.map(({ label }) => label);
  const unknown = [...given.keys()].find((target) => !targets.includes(target));
  if (unknown !== undefined)
    throw unsupported(name, `it has no disk ${quoted(unknown)}. Its disks are ${targets.join(', ')}`);
  const fileNames = machine.disks.map(({ label, path }) =>
    given.has(label) ? undefined : path && posix.basename(path),
  );
  const disks: OpenedDisk[] = [];
  for (const [index, { label, bus, format }] of machine.disks.entries()) {
    const [path, fileName] = [given.get(label), fileNames[index]];
    const remedy = `Give its file with --disk ${label}=PATH`;
    if (fileName && fileNames.lastIndexOf(fileName) !== index)
      throw unsupported(name, `disk ${label} and another one are both named ${quoted(fileName)}. ${remedy}`);
    const folder = input.folder(path === undefined ? places.diskDir : dirname(path));
    const stored =
      path === undefined ? fileName && (await folder.find(fileName)) : await input.openNamed(path);
    if (!stored)
      throw new ShoalError(
        'NOT_FOUND',
        fileName
          ? `Cannot find ${quoted(fileName)} for disk ${label} in ${quoted(places.diskDir)}. ${remedy}, or its folder with --disk-dir`
          : `Cannot find disk ${label}, which is not a file. ${remedy}`,
      );
    const actual = await formatOf(stored);
    if (format && format !== actual)
      throw unsupported(
        stored.name,
        `its format is ${actual}, but the XML gives disk ${label} the driver type ${quoted(format)}`,
      );
    const file = await openDiskFile(stored, folder);
    disks.push({ label: `${label}, ${stored.name}`, bus, file, sizeBytes: file.sizeBytes });
  }
  return readerOfFiles({ ...machine, disks });
};
