import { openXenServer } from '../../agent/hypervisor/xenserver/driver.ts';
import { proveRemote } from './remote/prove-remote.ts';
import { startXenServer } from './xenserver/test-host.ts';

await proveRemote({
  name: 'xenserver',
  open: openXenServer,
  startHost: startXenServer,
  imageType: 'xenserver',
  runsGuests: true,
});
