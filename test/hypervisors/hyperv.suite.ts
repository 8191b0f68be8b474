import { randomUUID } from 'node:crypto';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { openHyperV } from '../../agent/hypervisor/hyperv/driver.ts';
import { command, openPowerShell } from '../../agent/hypervisor/hyperv/powershell.ts';
import { openSerialPorts } from '../../agent/hypervisor/hyperv/serial-ports.ts';
import { openSsh } from '../../agent/hypervisor/hyperv/ssh.ts';
import { run } from '../../cli/guest/run.ts';
import { MiB } from '../../proto/units.ts';
import { steadyTimers } from '../fake/steady-time.ts';
import { until } from '../until.ts';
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

for (const [fault, how] of [
  ['dropAll', 'closes'],
  ['strand', 'falls silent'],
])
  withTestHost(`hyperv: a relay and a script that hangs end when their connection ${how}`, async (t) => {
    const { host, folder, runtime, fails } = await openBench(t, remote);
    const settings = { ...host.settings, timeoutSeconds: 20, directory: folder };
    const shell = openPowerShell(runtime.timers, await openSsh(settings), settings);
    const serial = openSerialPorts(runtime.timers, shell, folder);
    const machine = { id: randomUUID(), name: 'echo' };
    const echo = createServer((socket) => socket.on('error', () => undefined).pipe(socket));
    t.teardown(() => serial.close().then(() => echo.close()));
    echo.listen(host.pipeOf(machine.name));
    const [session, received] = [serial.open(machine), []];
    session.on('data', (piece) => received.push(piece));
    const roundTrip = async () => {
      const bytes = Buffer.from(Array.from({ length: 5_000 }, (_, index) => index % 256));
      session.write(bytes);
      await until('the echo', () => session.readableEnded || Buffer.concat(received).length >= bytes.length);
      t.deepEqual(Buffer.concat(received.splice(0)), bytes);
    };
    await roundTrip();

    await shell.run('create', { ...machine, generation: 1, vcpus: 1, memoryBytes: 64 * MiB }, never);
    host.starts.mode = 'hang';
    const starting = fails(shell.run('power', { ...machine, action: 'start' }, never), {
      code: 'UNREACHABLE',
    });
    await until('the task', () => host.starts.hung > 0);
    // Heartbeats keep a quiet relay and a long task alive.
    if (fault === 'strand') await steadyTimers.sleep(22_000);
    await roundTrip();
    t.is(host.processCount(), 2);
    host.link[fault]();
    await starting;
    await until(
      'no PowerShell is left',
      () => host.processCount() === 0,
      fault === 'strand' ? 60_000 : 12_000,
    );
  });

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
  t.deepEqual(host.commandLines(), new Set([command, 'sftp']));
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
