/** What LXC, UML and Xen share beyond the suite of all drivers. */
import { randomUUID } from 'node:crypto';
import { linkSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { MachineDriver, MachineSpec } from '../../agent/hypervisor/port.ts';
import { findProgram } from '../../agent/hypervisor/program.ts';
import { run } from '../../cli/guest/run.ts';
import { specOf } from '../conform/hypervisor.ts';
import { fakeRuntime } from '../fake/http.ts';
import { until } from '../until.ts';
import { scratchFolder } from './remote/test-host.ts';

/** What an operator would run, in the machine's folder. $0 is its id. */
const halting: Record<string, string> = {
  lxc: 'nsenter --target="$(cat pid)" --net --mount lxc-freeze -P /run/shoal-lxc -n "$0"',
  uml: 'kill -STOP "$(pgrep -P "$(cat init.pid)")"',
  xen: 'xl pause "shoal-$0"',
};

/** Without a timeout, the kernel tells Xen that it has crashed. */
const panic = 'echo 0 >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger';

export const proveLocalDriver = (name: string, subject): void => {
  const open = async (t) => {
    const root = scratchFolder();
    const directory = join(root, 'machines');
    const runtime = fakeRuntime();
    const driver = await subject.open(directory, runtime);
    t.teardown(async () => {
      for (const id of await driver.list()) await driver.destroy(id);
      await driver.close();
      rmSync(root, { recursive: true });
    });
    return { driver, directory, runtime };
  };
  const boot = async (driver: MachineDriver): Promise<MachineSpec> => {
    const spec = specOf(randomUUID(), subject.baseFile, 'guest');
    Object.assign(spec.disks[0].source, subject.baseFormat && { baseFormat: subject.baseFormat });
    await driver.define({ ...spec, nics: [] }, AbortSignal.any([]));
    await driver.setPower(spec.id, 'running');
    return spec;
  };

  test.serial(`${name}: its trial machine starts, and leaves nothing`, async (t) => {
    const { driver, directory } = await open(t);
    await driver.tryStart();
    t.deepEqual(readdirSync(directory), []);
  });

  test.serial(`${name}: a machine whose pid file is lost is found, and not started twice`, async (t) => {
    const { driver, directory } = await open(t);
    const { id } = await boot(driver);
    const file = join(directory, id, 'pid');
    const pid = readFileSync(file, 'utf8');
    rmSync(file);
    await driver.setPower(id, 'running');
    t.is(readFileSync(file, 'utf8'), pid);
    rmSync(file);
    await driver.setPower(id, 'stopped');
    t.is(await driver.power(id), 'stopped');
  });

  test.serial(`${name}: a guest reboots under an open console, which then still takes input`, async (t) => {
    const { driver } = await open(t);
    const { id } = await boot(driver);
    const serial = await driver.openConsole(id, 'serial');
    let text = '';
    serial.on('data', (bytes) => (text += bytes));
    const shows = (words: string, typed = '\n'): Promise<unknown> =>
      until(words, { everyMs: 500 }, async () => {
        const power = await driver.power(id);
        if (power !== 'running') throw new Error(`The machine is ${power}`);
        return text.includes(words) || void serial.write(typed);
      });
    await shows('# ');
    for (const command of ['reboot -f', 'reboot', ...(name === 'xen' ? [panic] : [])]) {
      text = '';
      serial.write(`${command}\n`);
      await shows('shoal-guest: ready');
      await shows('it answers', "echo it'' answers\n");
    }
    t.false(serial.destroyed);
  });

  const standstills = {
    paused: (driver: MachineDriver, id: string) => driver.setPower(id, 'paused'),
    frozen: (_driver: MachineDriver, id: string, cwd: string) =>
      run('sh', ['-ec', halting[name], id], { cwd }),
  };
  const endings = {
    'a stop': (driver: MachineDriver, id: string) => driver.setPower(id, 'stopped'),
    'a gentle stop': (driver: MachineDriver, id: string) => driver.setPower(id, 'stopped', { graceMs: 500 }),
    'its removal': (driver: MachineDriver, id: string) => driver.destroy(id),
  };
  for (const [power, hold] of Object.entries(standstills))
    test.serial(
      `${name}: a machine that is ${power} ends in each way without a wait for its supervisor`,
      async (t) => {
        const { driver, directory, runtime } = await open(t);
        const { id } = await boot(driver);
        for (const [ending, end] of Object.entries(endings)) {
          await driver.setPower(id, 'running');
          t.is(await driver.power(id), 'running');
          await hold(driver, id, join(directory, id));
          await until('the standstill', async () => (await driver.power(id)) === power);
          await end(driver, id);
          t.is(await driver.power(id), ending === 'its removal' ? undefined : 'stopped', ending);
          t.deepEqual(
            runtime.records.filter(({ message }) => message.includes('does not end')),
            [],
            ending,
          );
        }
      },
    );

  test.serial(
    `${name}: a snapshot after one that was cut off has its own file, and ends that pause`,
    async (t) => {
      const { driver, directory } = await open(t);
      const { id, disks } = await boot(driver);
      const snapshot = async (): Promise<void> => {
        for await (const _ of driver.exportDisk?.(id, disks[0].id, AbortSignal.any([])) ?? []) break;
      };
      await driver.setPower(id, 'paused');
      await snapshot();
      t.is(await driver.power(id), 'paused');
      // What an agent leaves that dies during the copy. Its program may still write to the file.
      const oldCopy = join(directory, 'old-copy');
      writeFileSync(join(directory, id, 'paused'), 'for a copy');
      writeFileSync(oldCopy, 'old');
      linkSync(oldCopy, join(directory, id, 'copy.tmp'));
      await snapshot();
      t.deepEqual([statSync(oldCopy).size, await driver.power(id)], [3, 'running']);
    },
  );
};

/** `program` breaks only in a mount namespace of its own. */
export const proveFailingTrial = (name: string, opener: string, program: string): void =>
  test.serial(
    `${name}: its trial fails while ${program} is broken, and passes after the repair`,
    async (t) => {
      const root = scratchFolder();
      t.teardown(() => rmSync(root, { recursive: true }));
      const script = `
      import { execFileSync } from 'node:child_process';
      import { ${opener} } from '${import.meta.resolve(`../../agent/hypervisor/${name}/driver.ts`)}';
      import { systemRuntime } from '${import.meta.resolve('../../agent/runtime/system/runtime.ts')}';
      const [, directory, path] = process.argv;
      const driver = await ${opener}({ runtime: systemRuntime({ level: 'error' }) }, { directory });
      const awake = setInterval(() => {}, 1000);
      for (const [command, ...words] of [['mount', '--bind', '/bin/false'], ['umount']]) {
        execFileSync(command, [...words, path]);
        console.log(await driver.tryStart().then(() => 'passed', ({ message }) => message));
      }
      await driver.close();
      clearInterval(awake);`;
      const node = [
        process.execPath,
        '--input-type=module',
        '-e',
        script,
        join(root, 'machines'),
        await findProgram(program),
      ];
      t.regex(
        await run('unshare', ['--mount', '--propagation=private', ...node]),
        /^Cannot start a trial machine: .*\npassed/s,
      );
    },
  );
