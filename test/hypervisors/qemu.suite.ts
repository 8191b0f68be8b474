import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestImage } from '../guest/guest.ts';
import { untilSshGreets } from './local-subject.ts';
import { machinesDirectory, openDriver } from './real-qemu.ts';

await proveHypervisor('qemu', {
  open: openDriver,
  directory: machinesDirectory,
  baseFile: await guestImage(),
  checkNetwork: async (driver, id) => untilSshGreets('127.0.0.1', await driver.sshPort(id)),
});
