import test from 'ava';
import { openLxc } from '../../agent/hypervisor/lxc/driver.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { localSubject } from './local-subject.ts';

proveHypervisor(test.serial, 'lxc', async () =>
  localSubject(openLxc, { baseFile: await guestFor('lxc'), baseFormat: 'raw' }),
);
