import { openXen } from '../../agent/hypervisor/xen/driver.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { localSubject } from './local-subject.ts';

await proveHypervisor('xen', await localSubject(openXen, { baseFile: await guestFor('xen') }));
