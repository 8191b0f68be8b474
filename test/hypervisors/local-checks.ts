/** What LXC, UML and Xen share beyond the suite of all drivers. */
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { findProgram } from '../../agent/hypervisor/program.ts';
import { run } from '../../cli/guest/run.ts';
import { specOf } from '../conform/hypervisor.ts';
import { scratchFolder } from './remote/test-host.ts';

export const proveLocalDriver = (name: string, subject): void => {
  const open = async (t) => {
    const root = scratchFolder();
    const directory = join(root, 'machines');
    const driver = await subject.open(directory);
    t.teardown(async () => {
      for (const id of await driver.list()) await driver.destroy(id);
      await driver.close();
      rmSync(root, { recursive: true });
    });
    return { driver, directory };
  };

  test.serial(`${name}: its trial machine starts, and leaves nothing`, async (t) => {
    const { driver, directory } = await open(t);
    await driver.tryStart();
    t.deepEqual(readdirSync(directory), []);
  });

  test.serial(`${name}: a machine whose pid file is lost is found, and not started twice`, async (t) => {
    const { driver, directory } = await open(t);
    const id = randomUUID();
    const spec = specOf(id, subject.baseFile, 'guest');
    Object.assign(spec.disks[0].source, subject.baseFormat && { baseFormat: subject.baseFormat });
    await driver.define({ ...spec, nics: [] }, AbortSignal.any([]));
    await driver.setPower(id, 'running');
    const file = join(directory, id, 'pid');
    const pid = readFileSync(file, 'utf8');
    rmSync(file);
    await driver.setPower(id, 'running');
    t.is(readFileSync(file, 'utf8'), pid);
    rmSync(file);
    await driver.setPower(id, 'stopped');
    t.is(await driver.power(id), 'stopped');
  });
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
