import { execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { uptime } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { loadDefinitionFile } from '../../agent/hypervisor/definition-file.ts';
import { findGuard, openGuard } from '../../agent/hypervisor/guard.ts';
import { findMachineProcess, isSuspended } from '../../agent/hypervisor/machine-process.ts';
import { tempDirectory } from '../peer/cluster.ts';
import { until } from '../until.ts';

/** A process as the launcher leaves it. */
const launch = async (t, { id = randomUUID(), detached = true, word = `guest=${id}` } = {}) => {
  const directory = await tempDirectory(t);
  const folder = join(directory, id);
  mkdirSync(folder);
  const child = spawn('sh', ['-c', 'echo; read line', word], { cwd: folder, detached });
  t.teardown(() => child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  const file = join(folder, 'pid');
  writeFileSync(file, `${child.pid}\n`);
  return { id, directory, folder, file, child, pid: child.pid };
};

const mishaps = {
  missing: (file) => rmSync(file),
  empty: (file) => writeFileSync(file, ''),
  garbled: (file) => writeFileSync(file, '\0\xff 12x'),
  "another process's": (file) => writeFileSync(file, String(process.pid)),
  unreadable: (file) => {
    rmSync(file);
    symlinkSync(file, file);
  },
};

for (const [state, spoil] of Object.entries(mishaps))
  test(`a machine whose pid file is ${state} is found by a new agent`, async (t) => {
    const { id, folder, file, child, pid } = await launch(t);
    spoil(file);
    t.like(await findMachineProcess(folder, id), { pid });
    if (state !== 'unreadable') t.is(readFileSync(file, 'utf8'), `${pid}\n`);
    child.kill('SIGKILL');
    await once(child, 'exit');
    t.is(await findMachineProcess(folder, id), undefined);
  });

test("the search takes neither an operator's shell, nor a helper, nor another agent's machine", async (t) => {
  const other = await launch(t);
  for (const settings of [{ word: 'shell' }, { detached: false }]) {
    const { id, folder, file } = await launch(t, { ...settings, id: other.id });
    rmSync(file);
    t.is(await findMachineProcess(folder, id), undefined);
  }
});

test('a machine that runs is not undefined when its whole folder is gone', async (t) => {
  const { folder, child, pid } = await launch(t);
  rmSync(folder, { recursive: true });
  await t.throwsAsync(loadDefinitionFile(folder), { code: 'DAMAGED', message: new RegExp(`process ${pid}`) });
  child.kill('SIGKILL');
  await once(child, 'exit');
  t.is(await loadDefinitionFile(folder), undefined);
});

test('an agent that can open no file does not take its processes for ended', async (t) => {
  const { id, folder, pid } = await launch(t);
  const script = `
    import { openSync } from 'node:fs';
    import { findMachineProcess } from '${import.meta.resolve('../../agent/hypervisor/machine-process.ts')}';
    import { startTicksOf } from '${import.meta.resolve('../../agent/base/processes.ts')}';
    console.log('');
    try { for (;;) openSync('/dev/null'); } catch {}
    for (const look of [() => findMachineProcess('${folder}', '${id}'), () => startTicksOf(${pid})])
      console.log(await Promise.try(look).catch(({ code }) => code));`;
  const child = spawn('prlimit', ['--nofile=128', process.execPath, '--input-type=module', '-e', script]);
  t.is((await child.stdout.toArray()).join(''), '\nEMFILE\nEMFILE\n');
});

const guarded = async (t) => {
  const machine = await launch(t);
  const guard = openGuard({}, machine.directory);
  const permit = (forMs) =>
    guard.setPermits({ term: 1, untilMs: guard.nowMs() + forMs, machines: { [machine.id]: 1 } });
  t.teardown(() => guard.setPermits({ term: 1, untilMs: 0, machines: {} }));
  // Freezing and thawing it shows that the guard has seen the process.
  await permit(-1_000);
  await until('it is frozen', () => isSuspended(machine));
  await permit(60_000);
  await until('it is thawed', async () => !(await isSuspended(machine)));
  const guardPid = findGuard(machine.directory);
  return { ...machine, permit, guardPid, runFolder: readlinkSync(`/proc/${guardPid}/cwd`) };
};

for (const [state, spoil] of Object.entries(mishaps))
  test(`the guard freezes a machine whose pid file is ${state}`, async (t) => {
    const machine = await guarded(t);
    spoil(machine.file);
    await machine.permit(-1_000);
    t.true(await until('it is frozen', () => isSuspended(machine), 20_000));
  });

test('a guard that has lost its files is not started twice, and ends with its last machine', async (t) => {
  const machine = await guarded(t);
  rmSync(machine.runFolder, { recursive: true });
  await machine.permit(-1_000);
  t.is(readFileSync(join(machine.runFolder, 'pid'), 'utf8'), String(machine.guardPid));
  await until('it is frozen', () => isSuspended(machine), 20_000);

  rmSync(machine.runFolder, { recursive: true });
  machine.child.kill('SIGKILL');
  await until('the guard has ended', () => !findGuard(machine.directory), 20_000);
});

test('the guard keeps to the last permit when the file is lost and no agent writes another', async (t) => {
  const machine = await guarded(t);
  const permits = join(machine.runFolder, 'permits');
  // Opening a pipe waits for its reader, so the guard has read this permit.
  rmSync(permits);
  execFileSync('mkfifo', [permits]);
  const pipe = await open(permits, 'w');
  rmSync(permits);
  await pipe
    .writeFile(`1 ${Math.floor(uptime() * 100) + 100}\n${machine.id} 1\n`)
    .finally(() => pipe.close());
  t.true(await until('it is frozen', () => isSuspended(machine), 20_000));
});
