import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ava from 'ava';
import { MiB } from '../../proto/units.ts';
import { skipIf } from '../skip.ts';
import { loopDisksMissing, openLoopDisk } from './loop-disk.ts';
import { markProcesses, textOf } from './processes.ts';

const test = skipIf(ava.serial, loopDisksMissing());

const open = async (t, kind) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-loop-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'disk');
  const disk = await openLoopDisk(path, kind, 320 * MiB);
  t.teardown(disk.unmount);
  return { disk, path };
};

for (const kind of ['ext4', 'xfs'])
  test(`a power cut of ${kind} keeps what was synced and loses the rest`, async (t) => {
    const { disk, path } = await open(t, kind);
    writeFileSync(join(path, 'file'), 'synced', { flush: true });
    writeFileSync(join(path, 'file'), 'CACHED', { flag: 'r+' });
    await disk.cutPower();
    t.is(textOf(join(path, 'file')), 'synced');
  });

test('a disk that is not mounted refuses the cut, and the file system below it works on', async (t) => {
  const below = await open(t, 'ext4');
  const path = join(below.path, 'inner');
  const disk = await openLoopDisk(path, 'ext4', 8 * MiB);
  await disk.unmount();
  mkdirSync(path);
  await t.throwsAsync(disk.cutPower(), { message: /is not a mount of/ });
  t.notThrows(() => writeFileSync(join(path, 'file'), 'works', { flush: true }));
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
