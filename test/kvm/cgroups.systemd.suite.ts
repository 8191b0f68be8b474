/** Machines under cgroup v2 and the packaged systemd units. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { assertLimited, checkLimitsHold, groupOf, read, spinningSpec } from '../hypervisors/limits-checks.ts';
import { openDriver } from '../hypervisors/real-qemu.ts';

const [packaged, installed, data] = ['cli/packaging/systemd', '/etc/systemd/system', '/var/lib/shoal'];
const systemctl = (...args) => execFileSync('systemctl', args, { encoding: 'utf8', timeout: 400_000 }).trim();

test.serial('units: a guest outlives an upgrade and restarts, and only the agent is protected', async (t) => {
  t.timeout(900_000);
  mkdirSync(join(data, 'machines'), { recursive: true });
  writeFileSync(join(data, 'config.json'), '{}');
  const command = `${process.execPath} --no-warnings ${join(import.meta.dirname, 'machine-agent.ts')}`;
  writeFileSync('/usr/bin/shoal', `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  const spec = spinningSpec('/srv/base.raw');
  const driver = await openDriver(join(data, 'machines'));
  await driver.define(spec, new AbortController().signal);
  await driver.close();
  const folder = join(data, 'machines', spec.id);

  // The units of 0.6.0 had no slice and delegated nothing.
  for (const unit of ['shoal.service', 'shoal-guests.service']) {
    const text = readFileSync(join(packaged, unit), 'utf8');
    writeFileSync(join(installed, unit), text.replace(/^(Slice|Memory\w+)=.*|shoal-machines\.service/gm, ''));
  }
  systemctl('daemon-reload');
  systemctl('start', 'shoal');
  const [oldPid, oldGroup] = [read(folder, 'pid'), assertLimited(t, folder)];
  t.is(dirname(oldGroup), '/sys/fs/cgroup/shoal.machines');

  cpSync(packaged, installed, { recursive: true });
  systemctl('daemon-reload');
  systemctl('restart', 'shoal');
  t.is(read(folder, 'pid'), oldPid);
  const agent = systemctl('show', 'shoal', '--property=MainPID', '--value');
  t.is(read('/proc', agent, 'oom_score_adj'), '-900');
  t.is(read(groupOf(agent), 'memory.swap.max'), '0');
  t.is(dirname(groupOf(agent)), '/sys/fs/cgroup/shoal.slice');
  for (const group of [groupOf(agent), dirname(groupOf(agent))])
    t.is(read(group, 'memory.min'), String(2 ** 29));

  // The next agent starts it again.
  process.kill(Number(oldPid), 'SIGKILL');
  systemctl('restart', 'shoal');
  t.false(existsSync(oldGroup));
  const [pid, group] = [read(folder, 'pid'), assertLimited(t, folder)];
  t.is(dirname(group), '/sys/fs/cgroup/machine.slice/shoal-machines.service');
  t.deepEqual([read(group, 'memory.min'), read(group, 'memory.low')], ['0', '0']);

  t.throws(() => systemctl('restart', 'shoal-machines'));
  systemctl('daemon-reload');
  systemctl('restart', 'shoal');
  t.is(read(folder, 'pid'), pid);
  t.is(assertLimited(t, folder), group);

  systemctl('stop', 'shoal', 'shoal-guests');
  t.false(existsSync(group));
  systemctl('start', 'shoal');
  t.is(assertLimited(t, folder), group);
  systemctl('stop', 'shoal', 'shoal-guests');
});

test.serial('CPU limits bind the vCPUs alone, after a start, a suspension and a migration', checkLimitsHold);
