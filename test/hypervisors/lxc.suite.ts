import { openLxc } from '../../agent/hypervisor/lxc/driver.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { localSubject } from './local-subject.ts';

await proveHypervisor(
  'lxc',
  await localSubject(openLxc, { baseFile: await guestFor('lxc'), baseFormat: 'raw' }),
);
