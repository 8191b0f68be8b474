import { openUml } from '../../agent/hypervisor/uml/driver.ts';
import { proveHypervisor } from '../conform/hypervisor.ts';
import { guestFor } from './guests.ts';
import { localSubject } from './local-subject.ts';

await proveHypervisor('uml', await localSubject(openUml, { baseFile: await guestFor('uml') }));
