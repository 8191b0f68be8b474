import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open as openFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import ava from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { loopDisksMissing, testDisk } from './loop-disk.ts';
import { markProcesses, textOf } from './processes.ts';

const test = skipIf(ava.serial, loopDisksMissing());

for (const kind of ['ext4', 'xfs'])
  test(`a power cut of ${kind} keeps what was synced and loses the rest`, async (t) => {
    const { disk, path } = await testDisk(t, kind);
    writeFileSync(join(path, 'file'), 'synced', { flush: true });
    writeFileSync(join(path, 'file'), 'CACHED', { flag: 'r+' });
    await disk.cutPower();
    t.is(textOf(join(path, 'file')), 'synced');
  });

test('a power cut in a flush keeps, drops and tears writes, and leaves the flushed ones', async (t) => {
  const { disk, path } = await testDisk(t, 'ext4');
  const [file, pages] = [join(path, 'file'), 64];
  writeFileSync(file, Buffer.alloc(2 * pages * 4_096, 'a'), { flush: true });
  const handle = await openFile(file, 'r+');
  // Every second page, so that the kernel does not join the writes.
  for (let page = 0; page < pages; page++) await handle.write('b'.repeat(4_096), 2 * page * 4_096);
  const hung = disk.hang(minuteMs, 0);
  await sleep(50);
  const syncing = t.throwsAsync(handle.datasync());
  await hung;
  t.true((await disk.cutPower(() => syncing.then(() => handle.close()), 1)) >= pages);
  const kinds = textOf(file)
    .match(/.{4096}/g)
    .map((page) => [...new Set(page)].sort().join(''));
  t.deepEqual(new Set(kinds.filter((_, at) => at % 2 === 0)), new Set(['a', 'ab', 'b']));
  t.deepEqual(new Set(kinds.filter((_, at) => at % 2 === 1)), new Set(['a']));
});

test('a slow disk delays a sync, a hung one holds it until it is well, and a hang ends in errors by itself', async (t) => {
  const { disk, path } = await testDisk(t, 'ext4');
  const sync = () => writeFile(join(path, 'file'), 'bytes', { flush: true });
  await disk.set('slow');
  t.is(await Promise.race([sync(), sleep(300, 'waits')]), 'waits');
  await disk.set('well');
  await disk.hang(minuteMs);
  const held = sync();
  t.is(await Promise.race([held, sleep(500, 'waits')]), 'waits');
  await disk.set('well');
  await held;
  await disk.hang(100);
  await t.throwsAsync(sync(), { message: /EIO|EROFS/ });
});

const hangs = `
  const disk = await (await import('${import.meta.dirname}/loop-disk.ts')).openLoopDisk(process.argv[1], 'ext4', 2 ** 24);
  const { dev } = (await import('node:fs')).statSync(process.argv[1]);
  await disk.hang(600_000);
  void (await import('node:fs/promises')).writeFile(process.argv[1] + '/file', 'bytes', { flush: true });
  setTimeout(console.log, 100, String(dev));`;
for (const [what, prefix] of [
  ['its test', []],
  ['its whole namespace', ['unshare', '--mount-proc', '--pid', '--kill-child']],
])
  test(`a hung disk is released when ${what} is killed`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'shoal-loop-'));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const [program, ...words] = [...prefix, process.execPath, '-e', hangs, join(folder, 'disk')];
    const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'inherit'] });
    const dev = Number(await once(child.stdout, 'data'));
    const loop = `/sys/dev/block/7:${(dev & 0xff) | ((dev >> 12) & ~0xff)}`;
    // The number changes when the device is detached, and also if another test takes it at once.
    const attached = textOf(`${loop}/diskseq`);
    const isUsed = () =>
      (existsSync(`${loop}/loop`) && textOf(`${loop}/diskseq`) === attached) ||
      textOf('/proc/self/mounts').includes(folder);
    t.true(isUsed());
    child.kill('SIGKILL');
    await once(child, 'close');
    await until('the disk is released', () => !isUsed());
  });

test("a host's processes include its daemons, and none of another host", async (t) => {
  const hosts = [markProcesses(), markProcesses()];
  for (const { prefix, kill } of hosts) {
    t.teardown(kill);
    const [program, ...words] = [...prefix, 'setsid', '--fork', 'env', '-i', 'sleep', '600'];
    await once(spawn(program, words, { stdio: 'ignore' }), 'exit');
  }
  await hosts[0].kill();
  t.deepEqual(
    hosts.map(({ list }) => list().length),
    [0, 1],
  );
});
