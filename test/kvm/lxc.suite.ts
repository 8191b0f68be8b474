/** Debian 13 with systemd and stock cloud-init in a container, on a host with AppArmor and cgroup v2. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { configFilesOf } from '../../agent/compute/metadata/config-drive.ts';
import { openLxc } from '../../agent/hypervisor/lxc/driver.ts';
import { run } from '../../cli/guest/run.ts';
import { GiB, MiB } from '../../proto/units.ts';
import { aServer } from '../compute/samples.ts';
import { steadyTimers } from '../fake/steady-time.ts';
import { localSubject } from '../hypervisors/local-subject.ts';
import { until } from '../until.ts';
import { debianRoot } from './lxc-setup.ts';

const never = new AbortController().signal;
const publicKey =
  'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ3kq0yWm5v7R1c8Tn2uXe4bLh6sPd9aGf0oZi1xKtQw suite@test';
const profiles = () => readFileSync('/sys/kernel/security/apparmor/profiles', 'utf8');

/** It reports when the boot has ended, which includes cloud-init's last stage, and so cannot run within that. */
const userData = `#!/bin/sh
cat > /root/report <<'END'
say() { echo "report $1: $(echo $2)"; }
say state "$(systemctl is-system-running --wait)"
say failed "$(systemctl --failed --plain --no-legend)"
say source "$(cat /run/cloud-init/cloud-id)"
say name "$(hostname)"
say key "$(cat /home/debian/.ssh/authorized_keys)"
say sandbox "$(systemd-run -qP -p DynamicUser=yes -p PrivateDevices=yes -p PrivateNetwork=yes -p ProtectKernelTunables=yes \\
  -p ProtectProc=invisible -p SetCredential=word:works sh -c 'cat $CREDENTIALS_DIRECTORY/word; ls /sys/class/net' 2>&1)"
say ids "$(cat /proc/self/uid_map)"
say writable "$(for file in /proc/sysrq-trigger /proc/sys/kernel/core_pattern /sys/kernel/uevent_helper /config-drive; do
  test -w $file && echo $file; done)"
echo max > /sys/fs/cgroup/memory.max
journalctl -b -p warning --no-pager | tail -n 30
say end .
END
systemd-run -q sh -c 'sh /root/report > /dev/console 2>&1'
`;

const idleRoot = `cd "$(mktemp -d)"; chmod 755 .; mkdir dev proc sys sbin; cp /bin/busybox sbin
printf '#!/sbin/busybox sh\\nexec /sbin/busybox sleep 1d\\n' > sbin/init; chmod +x sbin/init; tar -cf /tmp/idle.tar .`;

const subject = await localSubject(openLxc, {});
let tearDown: () => Promise<void>;
const directory = subject.directory({ teardown: (work) => (tearDown = work) });
const driver = await subject.open(directory);
test.after.always(() => driver.close().then(tearDown));

const boot = async (baseFile, { id }, more = {}) => {
  const disks = [{ id: 'root', source: { kind: 'image', baseFile, baseFormat: 'raw', sizeBytes: 2 * GiB } }];
  await driver.define({ id, vcpus: 1, memoryMiB: 512, disks, nics: [], configDrive: null, ...more }, never);
  await driver.setPower(id, 'running');
};

test.serial(
  'lxc: a container starts although no profile is loaded, and a killed one leaves none',
  async (t) => {
    t.notRegex(profiles(), /lxc/);
    const { id } = aServer();
    await run('sh', ['-ec', idleRoot]);
    await boot('/tmp/idle.tar', { id });
    t.true(profiles().includes(`lxc-${id}_</run/shoal-lxc> (enforce)`), profiles());
    process.kill(-Number(readFileSync(join(directory, id, 'pid'), 'utf8')), 'SIGKILL');
    await until('it has stopped', async () => (await driver.power(id)) === 'stopped');
    await driver.destroy(id);
    t.notRegex(profiles(), /lxc/);
    t.deepEqual(readdirSync('/sys/kernel/security/apparmor/policy/namespaces'), []);
    t.false(existsSync('/var/cache/lxc/apparmor'));
  },
);

test.serial('lxc: Debian boots with no failed unit, and cloud-init applies the config drive', async (t) => {
  // As on a Debian host, lxc-start has a profile itself.
  await run('apparmor_parser', ['--skip-cache', '/etc/apparmor.d/usr.bin.lxc-start']);
  const nic = subject.nic();
  const server = aServer({ hostName: 'dory', macAddress: nic.macAddress, key: { name: 'mine', publicKey } });
  const bootData = { userData: btoa(userData), adminPassword: 'secret' };
  const configFiles = configFilesOf({
    server,
    boot: bootData,
    ports: [],
    zone: 'nova',
    seed: Buffer.alloc(512),
  });
  await boot(debianRoot, server, { nics: [nic], configDrive: new Uint8Array(), configFiles });

  let log = '';
  await until('the report', async () => {
    await steadyTimers.sleep(2_000);
    log = Buffer.from(await driver.readConsole(server.id, MiB)).toString();
    return log.includes('report end');
  }).finally(() => t.log(log));
  const report = Object.fromEntries([...log.matchAll(/report (\w+): (.*)/g)].map(([, ...pair]) => pair));
  t.like(report, {
    state: 'running',
    failed: '',
    source: 'configdrive',
    name: 'dory',
    key: publicKey,
    sandbox: 'workslo',
    writable: '',
  });
  t.regex(report.ids, /^0 \d{10} 65536$/);
  await subject.checkNetwork();

  const group = `/sys/fs/cgroup/shoal-${server.id}`;
  const read = (path) => readFileSync(path, 'utf8').trim();
  t.deepEqual(
    ['memory.max', 'memory.swap.max', 'cpu.max', 'pids.max'].map((name) => read(`${group}/${name}`)),
    [`${512 * MiB}`, '0', '100000 100000', '2048'],
  );
  const [init] = read(`${group}/guest/init.scope/cgroup.procs`).split('\n');
  t.regex(read(`/proc/${init}/attr/current`), new RegExp(`^lxc-${server.id}_</run/shoal-lxc>//&`));

  await driver.setPower(server.id, 'stopped', { graceMs: 120_000 });
  t.regex(
    Buffer.from(await driver.readConsole(server.id, MiB)).toString(),
    /Reached target.*(Halt|Power Off)/,
  );
  t.false(profiles().includes(server.id) || existsSync(group));
});
