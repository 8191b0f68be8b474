/** A copy of sysfs with PCI and USB devices, in a temporary folder. */
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';

export const fakeSysfs = () => {
  const root = mkdtempSync(join(tmpdir(), 'shoal-sysfs-'));
  const place = (path) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  const link = (target, path) => symlinkSync(join(root, target), place(path));
  const add = (folder, list, files = { uevent: '' }) => {
    for (const [name, text] of Object.entries(files)) writeFileSync(place(`${folder}/${name}`), `${text}\n`);
    if (list) link(folder, `sys/${list}/${basename(folder)}`);
    return folder;
  };
  const pci = (path, code, group, files = { reset: '' }) => {
    const folder = `sys/devices/pci0000:00/${path.replace(/[^/]+/g, '0000:$&')}`;
    add(folder, 'bus/pci/devices', { vendor: '0x10de', device: '0x2684', class: `0x${code}`, ...files });
    if (group) link(folder, `groups/${group}/devices/${basename(folder)}`);
    if (group) link(`groups/${group}`, `${folder}/iommu_group`);
    return folder;
  };
  const usb = (controller, port, code, own = {}) => {
    const [bInterfaceClass, bInterfaceSubClass, bInterfaceProtocol] = code.match(/../g);
    const files = {
      idVendor: '10c4',
      idProduct: 'ea60',
      dev: '189:1',
      serial: 'one',
      product: 'Don\x1bgle',
      ...own,
    };
    const folder = add(`${controller}/usb/${port}`, 'bus/usb/devices', files);
    return add(`${folder}/${port}:1.0`, 'bus/usb/devices', {
      bInterfaceClass,
      bInterfaceSubClass,
      bInterfaceProtocol,
    });
  };

  add('sys/bus/pci', '', { drivers_probe: '' });
  return { root, place, link, add, pci, usb };
};
