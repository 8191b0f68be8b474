/** The QEMU driver with the real guest and its real agent. */
import { execFileSync, spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectIn, machineFiles } from '../../agent/hypervisor/machine-folder.ts';
import { MiB } from '../../proto/units.ts';
import { blankDisk, specOf } from '../conform/hypervisor.ts';
import { guestImage } from '../guest/guest.ts';
import { until } from '../until.ts';
import { machinesDirectory, openDriver, runInGuest, withQemu } from './real-qemu.ts';

const signal = new AbortController().signal;

const boot = async (t, changes = {}) => {
  t.timeout(230_000);
  const [directory, id] = [machinesDirectory(t), randomUUID()];
  const spec = { ...specOf(id, await guestImage(), 'guest'), hasAgentChannel: true, ...changes };
  spec.disks = [...spec.disks, blankDisk('data')];
  // Without the monitor, which serves one client at a time.
  const serial = {
    readConsole: async () => ' # ',
    openConsole: () => connectIn(join(directory, id), machineFiles.serial),
  };
  const machine = {
    ...{ id, spec, directory, folder: join(directory, id) },
    driver: await openDriver(directory),
    run: (command) => runInGuest(serial, id, command),
    // The guest agent keeps this file while the file systems are frozen.
    isFrozen: async () => (await machine.run('ls /run')).includes('isfrozen'),
    untilAgent: () =>
      until('the guest agent', 120_000, async () =>
        (await machine.run('ls -l /proc/$(pidof qemu-ga)/fd')).includes('vport'),
      ),
    /** Runs code with `driver` and `id` in a process of its own, until it prints. */
    async inOtherAgent(code) {
      await machine.driver.close();
      const script = `
        import { openQemu } from '${import.meta.resolve('../../agent/hypervisor/qemu/driver.ts')}';
        import { fakeRuntime } from '${import.meta.resolve('../fake/http.ts')}';
        const [directory, id] = process.argv.slice(1);
        const driver = await openQemu({ runtime: fakeRuntime() }, { directory });
        ${code}`;
      const child = spawn(process.execPath, ['--input-type=module', '-e', script, directory, id], {
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      t.teardown(() => void child.kill('SIGKILL'));
      await once(child.stdout, 'data');
      return child;
    },
  };
  await machine.driver.define(spec, signal);
  await machine.driver.setPower(id, 'running');
  await until('the prompt', 120_000, async () =>
    Buffer.from(await machine.driver.readConsole(id, 1000)).includes(' # '),
  );
  return machine;
};

const kill = async (child) => {
  child.kill('SIGKILL');
  await once(child, 'exit');
};

withQemu('guest agent: a frozen guest is thawed, whatever comes in between', async (t) => {
  const machine = await boot(t);
  const { id, run, isFrozen, folder } = machine;
  let { driver } = machine;
  await machine.untilAgent();

  await Promise.all([driver.freezeGuest(id, 'a'), driver.freezeGuest(id, 'b')]);
  await run('(touch /written &)');
  t.true(await driver.thawGuest(id, 'a'));
  t.false(await driver.thawGuest(id, 'a'));
  t.true(await isFrozen(), 'the other holder still needs it');
  t.notRegex(await run('cat /proc/$(pidof touch)/wchan'), /No such/, 'a write waits');
  await t.throwsAsync(driver.setGuestPassword(id, 'root', 'x'), { code: 'CONFLICT' });
  t.true(await driver.thawGuest(id, 'b'));
  t.false(await isFrozen());

  await driver.setGuestPassword(id, 'cloud', 'pä ss:"$(x)');
  const [, , salt, hash] = (await run('grep cloud /etc/shadow | cut -d: -f2')).split('$');
  t.true(execFileSync('openssl', ['passwd', '-6', '-salt', salt, 'pä ss:"$(x)']).includes(hash));
  await t.throwsAsync(driver.setGuestPassword(id, 'nobody-here', 'x'), { code: 'CONFLICT' });

  const interruptions = {
    pause: () => driver.setPower(id, 'paused'),
    suspend: () => driver.suspend(id, signal).then(() => driver.restore(id, signal)),
  };
  for (const [name, interrupt] of Object.entries(interruptions)) {
    await driver.freezeGuest(id, name);
    await interrupt();
    t.false(existsSync(join(folder, 'frozen')), name);
    await t.throwsAsync(driver.freezeGuest(id, 'late'), { message: 'it is not running' });
    await driver.setPower(id, 'running');
    t.false(await isFrozen(), name);
    t.false(await driver.thawGuest(id, name), name);
  }

  // No agent runs on the host from the kill on: the serial console needs none.
  const freezing = `await driver.freezeGuest(id, 'x'); console.log('frozen');`;
  let other = await machine.inOtherAgent(freezing);
  t.true(await isFrozen());
  await kill(other);
  await until('the watchdog thaws', async () => !(await isFrozen()));

  other = await machine.inOtherAgent(freezing);
  const children = readFileSync(`/proc/${other.pid}/task/${other.pid}/children`, 'utf8').trim().split(' ');
  for (const pid of children) process.kill(Number(pid), 'SIGKILL');
  await kill(other);
  t.true(await isFrozen());
  driver = machine.driver = await openDriver(machine.directory);
  await until('the next agent thaws', async () => !(await isFrozen()));

  await run('killall qemu-ga; while pidof qemu-ga; do usleep 100000; done');
  await t.throwsAsync(driver.freezeGuest(id, 'none'), { code: 'NOT_IMPLEMENTED' });
});

withQemu(
  'guest agent: a guest is thawed before its memory leaves, and is not frozen meanwhile',
  async (t) => {
    const machine = await boot(t, { hardware: { chipset: 'q35' } });
    const { id, driver } = machine;
    await machine.untilAgent();
    await driver.freezeGuest(id, 'a');
    const memory = await driver.sendMemory(id, AbortSignal.timeout(5_000));
    await t.throwsAsync(driver.freezeGuest(id, 'b'), { message: 'it is being migrated' });
    t.false(await machine.isFrozen());
    t.false(await driver.thawGuest(id, 'a'));
    await Array.fromAsync(memory).catch(() => undefined);
  },
);

withQemu(
  'guest agent: a machine of an earlier release is resumed as it was, and gets the channel at its next start',
  async (t) => {
    const machine = await boot(t, { hasAgentChannel: undefined });
    const { id, driver, run } = machine;
    const upgraded = { ...machine.spec, hasAgentChannel: true, configDrive: 'keep' };
    const devices = () =>
      run("cd /sys/bus/pci/devices; ls -d */virtio*/block/* */virtio*/net/* | sed 's|/virtio[0-9]*||'");
    const before = await devices();
    await t.throwsAsync(driver.freezeGuest(id, 'a'), { code: 'CONFLICT', message: /hard reboot/ });
    await driver.suspend(id, signal);
    await driver.define(upgraded, signal);
    await driver.restore(id, signal);
    await driver.setPower(id, 'running');
    await run('sync');
    await driver.setPower(id, 'stopped');
    await driver.define(upgraded, signal);
    await driver.setPower(id, 'running');
    await until('the guest agent', 120_000, () =>
      driver.freezeGuest(id, 'a').then(
        () => true,
        () => false,
      ),
    );
    t.true(await driver.thawGuest(id, 'a'));
    t.regex(before, /vda.*vdb.*vdc/s);
    t.is(await devices(), before);
  },
);

withQemu('local disks: a copy has one instant, and then only what changed', async (t) => {
  const machine = await boot(t);
  const { id, run, folder } = machine;
  let { driver } = machine;
  const held = { root: Buffer.alloc(128 * MiB, 1), data: Buffer.alloc(8 * MiB, 1) };
  const since = {};
  const request = { diskIds: ['root', 'data'], since, pauses: false, onCut: async () => undefined };
  const copy = async (more = {}) => {
    await using taken = await driver.copyDisks(id, { ...request, ...more }, signal);
    const read = {};
    for (const { diskId, mark, changes } of taken.copies) {
      read[diskId] = 0;
      for await (const { offset, bytes, zeroBytes = bytes.length } of changes()) {
        held[diskId].fill(bytes ?? 0, offset, offset + zeroBytes);
        read[diskId] += zeroBytes;
      }
      since[diskId] = mark;
    }
    return read;
  };
  const md5 = (bytes) => createHash('md5').update(bytes).digest('hex');
  const write = (block) =>
    run(`dd if=/dev/urandom of=/dev/vdb bs=4096 seek=${block} count=1 conv=fsync; md5sum /dev/vdb`);

  const first = await write(0);
  let second: string;
  const onCut = async () => {
    second = await write(100);
  };
  t.deepEqual(await copy({ onCut }), {
    root: 128 * MiB,
    data: 8 * MiB,
  });
  t.true(first.includes(md5(held.data)), 'a write after the instant is not in the copy');
  // A copy that is thrown away loses no change.
  await (await driver.copyDisks(id, request, signal))[Symbol.asyncDispose]();
  const read = await copy({
    pauses: true,
    onCut: async () => {
      await t.throwsAsync(driver.freezeGuest(id, 'a'), { message: 'it is not running' });
      await driver.limitDisks(id, {});
      t.is(await driver.power(id), 'running');
    },
  });
  t.is(read.data, 64 * 1024);
  t.true(read.root < 8 * MiB);
  t.true(second.includes(md5(held.data)));
  let attaching: Promise<void>;
  const interrupt = () => {
    attaching = driver.attach(id, blankDisk('late'));
    return new Promise(() => undefined);
  };
  await t.throwsAsync(copy({ pauses: true, onCut: interrupt }), { code: 'BUSY' });
  await attaching;
  await run('blkdiscard /dev/vdb');
  await copy();
  t.is(md5(held.data), md5(Buffer.alloc(8 * MiB)));

  const other = await machine.inOtherAgent(`
    const onCut = () => new Promise(() => console.log('paused'));
    await driver.copyDisks(id, { diskIds: ['data'], since: ${JSON.stringify(since)}, pauses: true, onCut }, new AbortController().signal);`);
  await kill(other);
  t.is(await run('echo resumed'), 'resumed');
  driver = machine.driver = await openDriver(machine.directory);
  await until('the leftovers are gone', () => !readdirSync(folder).some((name) => name.startsWith('copy')));

  await write(200);
  await run('echo new > /file; sync');
  await driver.setPower(id, 'paused');
  t.is((await copy()).data, 64 * 1024);
  const live = md5(held.root);
  await driver.setPower(id, 'stopped');
  t.deepEqual(await copy(), { root: 128 * MiB, data: 8 * MiB });
  const raw = join(machine.directory, '..', 'root.raw');
  execFileSync('qemu-img', ['convert', '-O', 'raw', join(folder, 'disk.qcow2'), raw]);
  t.deepEqual([live, md5(held.root)], Array(2).fill(md5(readFileSync(raw))));
  t.deepEqual(await copy(), { root: 0, data: 0 });
  await t.throwsAsync(
    async () => {
      await using taken = await driver.copyDisks(id, { ...request, since: {} }, signal);
      await driver.setPower(id, 'running');
      await Array.fromAsync(taken.copies[1].changes());
    },
    { code: 'BUSY' },
  );
});
