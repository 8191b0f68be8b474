import test from 'ava';
import { openXen } from '../../agent/hypervisor/xen/driver.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { localSubject } from './local-subject.ts';

proveHypervisor(test.serial, 'xen', async () => localSubject(openXen, { baseFile: await guestFor('xen') }));
