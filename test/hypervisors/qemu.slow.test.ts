import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { DriverParts, Hypervisor, MachineSpec } from '../../agent/hypervisor/port.ts';
import { MiB } from '../../proto/units.ts';
import { blankDisk, specOf } from '../conform/hypervisor.ts';
import { guestImage } from '../guest/guest.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { machinesDirectory, openDriver, runInGuest, runOverSsh, withQemu } from './real-qemu.ts';

const asRoot = skipIf(
  test.serial,
  lacking('qemu-system-x86') || (process.getuid?.() !== 0 && 'it needs root'),
);

const boot = async (driver: Hypervisor, changes: Partial<MachineSpec>) => {
  const id = randomUUID();
  await driver.define(
    { ...specOf(id, await guestImage(), 'guest'), ...changes },
    new AbortController().signal,
  );
  await driver.setPower(id, 'running');
  return id;
};

const processOf = (folder: string) => {
  const pid = readFileSync(join(folder, 'pid'), 'utf8').trim();
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return { pid, status, uid: Number(/^Uid:\s+(\d+)/m.exec(status)?.[1]) };
};

/** A namespace of real taps, each with the address 192.0.2.1 on the host's side. */
const tapFabric = async (t: ExecutionContext) => {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; read line']);
  t.teardown(() => void holder.kill());
  await once(holder.stdout, 'data');
  const path = `/proc/${holder.pid}/ns/net`;
  const ip = (line: string) =>
    String(spawnSync('nsenter', [`--net=${path}`, 'ip', ...line.split(' ')]).stdout);
  const fabric: DriverParts['fabric'] = {
    namespace: async () => path,
    async plug({ id }, device) {
      ip(`tuntap add ${id} mode tap user ${device.kind === 'tap' && device.uid}`);
      ip(`address add 192.0.2.1/24 dev ${id}`);
      ip(`link set ${id} up`);
      return { linkName: id };
    },
    unplug: async (id) => void ip(`link delete ${id}`),
  };
  return { fabric, ip };
};

asRoot(
  'qemu: a confined machine takes a tap and a disk while it runs, and leaves nothing behind',
  async (t) => {
    const { fabric, ip } = await tapFabric(t);
    const [directory, otherHost] = [machinesDirectory(t), machinesDirectory(t)];
    const driver = await openDriver(directory, fabric);
    const id = await boot(driver, { nics: [] });
    const guest = (command: string) => runInGuest(driver, id, command);
    t.regex(await guest('cat /sys/class/dmi/id/product_name'), /OpenStack Nova/);

    const nic = {
      id: 'port1',
      macAddress: 'fa:16:3e:00:00:01',
      mtu: 1400,
      link: { kind: 'fabric', networkId: id },
    } as const;
    await driver.attach(id, nic);
    await driver.detach(id, nic.id);
    t.notRegex(ip('link'), /port1/);
    await driver.attach(id, nic);
    await driver.attach(id, blankDisk('scratch'));
    await until(
      'both devices',
      async () => (await guest('cat /sys/class/net/eth0/mtu /sys/block/vdc/serial')) === '1400\nscratch',
    );
    t.regex(await guest('ifconfig eth0 192.0.2.2 up; ping -c1 192.0.2.1'), /1 packets received/);

    const { pid, uid, status } = processOf(join(directory, id));
    t.true(uid > 1_000);
    t.regex(status, /CapEff:\s+0+\n.*NoNewPrivs:\s+1\nSeccomp:\s+2/s);
    const neighbor = await boot(driver, { nics: [] });
    const stranger = await boot(await openDriver(otherHost), { nics: [] });
    writeFileSync(join(directory, '../secret'), 'x', { mode: 0o644 });
    const may = (...check: string[]) =>
      spawnSync('nsenter', ['-t', pid, '-m', '-w', `-S${uid}`, `-G${uid}`, 'test', ...check]).status === 0;
    t.true(may('-w', 'disk.qcow2'));
    for (const path of ['../../secret', `../${neighbor}/disk.qcow2`, join(otherHost, stranger, 'disk.qcow2')])
      t.false(may('-r', path), path);
    for (const path of ['.', 'pid', 'machine.json', 'cgroups']) t.false(may('-w', path), path);
    t.not(processOf(join(otherHost, stranger)).uid, uid);
    t.is(statSync('/dev/net/tun').uid, 0);

    const groups = readFileSync(join(directory, id, 'cgroups'), 'utf8')
      .split('\n')
      .map((path) => join('/sys/fs/cgroup', path));
    for (const group of groups) t.is(readFileSync(join(group, 'cgroup.procs'), 'utf8').trim(), pid);
    process.kill(Number(pid), 'SIGKILL');
    await until('the end of the process', async () => (await driver.power(id)) === 'stopped');
    await driver.setPower(id, 'running');
    t.is(processOf(join(directory, id)).uid, uid);
    await driver.destroy(id);
    t.false(groups.some(existsSync));
    t.notRegex(ip('link'), /port1/);
  },
);

asRoot(
  "qemu: a user-mode guest has its address, ssh and a way out, but not the host's loopback",
  async (t) => {
    const outside = '198.51.100.7';
    execFileSync('ip', ['address', 'add', outside, 'dev', 'lo']);
    const reached: unknown[] = [];
    const server = createServer((socket) => {
      reached.push(socket.localAddress);
      socket.end('hello\n');
    }).listen(0, '0.0.0.0');
    t.teardown(() => {
      server.close();
      execFileSync('ip', ['address', 'delete', `${outside}/32`, 'dev', 'lo']);
    });
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const directory = machinesDirectory(t);
    const first = await openDriver(directory);
    const link = {
      kind: 'user',
      address: '10.7.0.254',
      cidr: '10.7.0.0/24',
      gateway: '10.7.0.1',
      hostName: 'a',
    } as const;
    const id = await boot(first, {
      nics: [{ id: 'port', macAddress: 'fa:16:3e:00:00:02', mtu: 1450, link }],
    });
    t.regex(await runInGuest(first, id, 'ip address show eth0'), /mtu 1450.*inet 10.7.0.254\/24/s);
    const tryGateway = `nc -w 2 ${link.gateway} ${port} < /dev/null`;
    t.regex(await runInGuest(first, id, tryGateway), /timed out/);

    await first.close();
    t.regex(await runInGuest(first, id, tryGateway), /timed out/, 'also while no agent filters');
    await first.close();
    const second = await openDriver(directory);
    t.is(await runInGuest(second, id, `nc -w 20 ${outside} ${port} < /dev/null`), 'hello');
    t.deepEqual(reached, [outside]);
    const ssh = connect(Number(await second.sshPort(id)), '127.0.0.1');
    t.regex(String(await once(ssh, 'data')), /^SSH-2.0/);
    ssh.destroy();
  },
);

withQemu(
  'qemu: a running machine of format 1 is adopted, and has every feature after a restart',
  async (t) => {
    const directory = machinesDirectory(t);
    const id = randomUUID();
    const cwd = join(directory, id);
    const disk = { baseFile: await guestImage(), baseFormat: 'qcow2', sizeBytes: 128 * MiB };
    const nic = { macAddress: '52:54:00:01:02:03', hostName: 'old' };
    mkdirSync(cwd, { mode: 0o700 });
    writeFileSync(
      join(cwd, 'machine.json'),
      JSON.stringify({ id, vcpus: 1, memoryMiB: 128, disk, nic, hasConfigDrive: true }),
    );
    writeFileSync(join(cwd, 'config.iso'), specOf(id, '', 'old').configDrive ?? '');
    execFileSync('qemu-img', ['create', '-f', 'qcow2', '-F', 'qcow2', '-b', disk.baseFile, 'disk.qcow2'], {
      cwd,
    });
    const options = `-uuid ${id} -S -nodefaults -display none -qmp unix:monitor.sock,server=on,wait=off -pidfile pid`;
    spawn('qemu-system-x86_64', options.split(' '), { cwd, stdio: 'ignore' });
    await until('the monitor', () => existsSync(join(cwd, 'monitor.sock')));
    appendFileSync(join(cwd, 'console.log'), Buffer.alloc(2 * MiB));

    const driver = await openDriver(directory);
    await until('the log trimmed without any call', () => statSync(join(cwd, 'console.log')).size === 0);
    t.is(await driver.power(id), 'running');
    await t.throwsAsync(driver.openConsole(id, 'serial'), { message: /earlier release/ });
    await driver.setPower(id, 'stopped');
    await driver.setPower(id, 'running');
    t.not(processOf(cwd).uid, 0);
    t.regex(
      await runInGuest(driver, id, 'readlink /sys/class/net/eth0; ip address'),
      /00:04\.0.*10\.0\.2\.15/s,
    );
  },
);

withQemu('guest: the user cloud can run what Tempest runs over ssh', async (t) => {
  const directory = machinesDirectory(t);
  const driver = await openDriver(directory);
  const id = await boot(driver, {});
  const key = join(directory, '../key');
  execFileSync('ssh-keygen', ['-q', '-t', 'ecdsa', '-b', '384', '-N', '', '-f', key]);
  await runInGuest(
    driver,
    id,
    `echo ${readFileSync(`${key}.pub`, 'utf8').trim()} > /home/cloud/.ssh/authorized_keys`,
  );
  const ssh = (command: string) =>
    driver.sshPort(id).then((port) => runOverSsh(key, `ssh://cloud@127.0.0.1:${port}`, command));
  t.is(await ssh('sudo id -u'), '0');
  t.is(await ssh('blkid -L config-2 -o device'), '/dev/vdb');
  t.regex(await ssh('lsblk -lb --nodeps'), /vda .* disk/);
  t.regex(await ssh('ping -c1 -w5 -s56 10.0.2.2'), /1 packets received/);
  t.is(await ssh('curl -s file:///etc/hostname'), 'guest');
  await ssh('sudo nc -p 80 -lk -e echo foolish &');
  t.is(await ssh('until echo bar | nc -w 1 10.0.2.15 80; do :; done'), 'foolish');
  await ssh('sudo rm /etc/resolv.conf; sudo /bin/kill -USR1 $(cat /var/run/udhcpc.eth0.pid)');
  t.regex(await ssh('until grep -s name /etc/resolv.conf; do :; done'), /^nameserver/);
});
