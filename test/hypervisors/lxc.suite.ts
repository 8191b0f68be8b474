import { openLxc } from '../../agent/hypervisor/lxc/driver.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { proveFailingTrial, proveLocalDriver } from './local-checks.ts';
import { localSubject } from './local-subject.ts';

const subject = await localSubject(openLxc, { baseFile: await guestFor('lxc'), baseFormat: 'raw' });
await proveHypervisor('lxc', subject);
proveLocalDriver('lxc', subject);
proveFailingTrial('lxc', 'openLxc', 'lxc-start');
