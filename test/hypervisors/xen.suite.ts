import { openXen } from '../../agent/hypervisor/xen/driver.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { proveLocalDriver } from './local-checks.ts';
import { localSubject } from './local-subject.ts';

const subject = await localSubject(openXen, { baseFile: await guestFor('xen') });
await proveHypervisor('xen', subject);
proveLocalDriver('xen', subject);
