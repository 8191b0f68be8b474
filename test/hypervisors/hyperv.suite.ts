import { join } from 'node:path';
import { openHyperV } from '../../agent/hypervisor/hyperv/driver.ts';
import { commandOf } from '../../agent/hypervisor/hyperv/powershell.ts';
import { run } from '../guest/run.ts';
import { makeKey, startHyperV } from './hyperv/test-host.ts';
import { pwshProgram } from './hyperv-setup.ts';
import { never, openBench } from './remote/bench.ts';
import { proveRemote, withTestHost } from './remote/prove-remote.ts';

const remote = {
  name: 'hyperv',
  open: openHyperV,
  startHost: startHyperV,
  imageType: 'hyperv',
  runsGuests: true,
} as const;
await proveRemote(remote);

withTestHost(
  'hyperv: the scripts use only the syntax and the commands of Windows PowerShell 5.1',
  async (t) => {
    const check = (path: string) =>
      run(pwshProgram, ['-NoProfile', '-File', join(import.meta.dirname, 'hyperv/check-version.ps1'), path]);
    t.is(await check(join(import.meta.dirname, '../../agent/hypervisor/hyperv/scripts')), '');
    t.regex(await check(join(import.meta.dirname, 'hyperv/cmdlets.psm1')), /-AsHashtable/);
  },
);

withTestHost('hyperv: only the pinned host key and the configured user key open a session', async (t) => {
  const { host, folder, open } = await openBench(t, remote);
  const keyFile = join(folder, 'other');
  const hostKey = await makeKey(keyFile);
  t.regex((await open({ hostKey })).remoteStatus().problem, /host key is not the one in the settings/);
  t.regex((await open({ keyFile }, 'second')).remoteStatus().problem, /Permission denied/);
  t.is(host.loginAttempts(), 0);
});

withTestHost('hyperv: command lines are fixed, and a stopped service is not a missing VM', async (t) => {
  const { host, open, boot, fails } = await openBench(t, remote);
  const driver = await open();
  const id = await boot(driver);
  t.deepEqual(host.commandLines(), new Set([commandOf('bootstrap'), 'sftp', commandOf('serial')]));
  host.service.isDown = true;
  await fails(driver.setPower(id, 'running'), { code: 'UNREACHABLE', message: /service is not running/ });
  await fails(driver.destroy(id), { code: 'UNREACHABLE' });
  host.service.isDown = false;
  await driver.setPower(id, 'running');
  t.is(await driver.power(id), 'running');

  await host.checkpoint(id);
  const before = await host.inventory();
  await fails(Array.fromAsync(driver.exportDisk(id, 'root', never)), {
    code: 'CONFLICT',
    message: /checkpoints/,
  });
  t.deepEqual(await host.inventory(), before, "an administrator's checkpoint stays");
});
