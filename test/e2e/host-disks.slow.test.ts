/**
 * `shoal host disk` on four real agents, with a second disk on a loop device. A script stands in for smartctl, because
 * no real disk fails on demand.
 */
import { randomBytes } from 'node:crypto';
import {
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { GiB, KiB, minuteMs } from '../../proto/units.ts';
import { loopDisksMissing, openLoopDisk } from '../agents/loop-disk.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { startCloud } from './cloud.ts';

skipIf(test, loopDisksMissing())('a disk is added, drained and replaced while its host runs', async (t) => {
  await using parts = new AsyncDisposableStack();
  const root = mkdtempSync(join(tmpdir(), 'shoal-host-disks-'));
  parts.defer(() => rmSync(root, { recursive: true }));
  writeFileSync(join(root, 'smartctl'), `#!/bin/sh\ncat "${root}/$PPID.json"\nexit 8\n`, { mode: 0o755 });
  process.env.PATH = `${root}:${process.env.PATH}`;
  const second = join(root, 'second disk');
  const loop = await openLoopDisk(second, 'ext4', 4 * GiB);
  parts.defer(loop.unmount);
  const cloud = parts.adopt(await startCloud(4), (started) => started.stop());
  const { shoal, shoalOk } = cloud;
  const json = async (...words) => JSON.parse(await shoalOk(...words, '--output', 'json'));
  const diskAt = async (path) =>
    (await json('host', 'disk', 'list', 'shoal-2')).find((row) => row.path === path);
  const { dataDir, pid } = await cloud.host('shoal-2');
  const config = () => JSON.parse(readFileSync(join(dataDir, 'config.json'), 'utf8'));
  const [own, capacityBefore] = [join(dataDir, 'chunks'), config().capacityBytes];

  const { token, storageUrl } = await cloud.token('shoal');
  const call = (path, init = {}) =>
    fetch(`${storageUrl}/box${path}`, { headers: { 'x-auth-token': token }, ...init });
  await call('', { method: 'PUT' });
  const bodies = [];
  const upload = async (count) => {
    for (let n = 0; n < count; n++) {
      const body = randomBytes(200 * KiB);
      t.is((await call(`/${bodies.push(body) - 1}`, { method: 'PUT', body })).status, 201);
    }
  };
  await upload(20);

  await shoalOk('host', 'disk', 'add', 'shoal-2', second);
  t.deepEqual(config().chunkDirectories, [own, second]);
  t.true(config().capacityBytes > capacityBefore + 2 * GiB);
  await Promise.all([shoalOk('host', 'disk', 'drain', 'shoal-2', own, '--wait'), upload(20)]);
  t.deepEqual([config().chunkDirectories, readdirSync(own)], [[second], []]);
  t.true(config().capacityBytes < 4 * GiB);
  t.true((await diskAt(second)).usedBytes > 0);
  t.regex((await shoal('host', 'disk', 'drain', 'shoal-2', second)).err, /no other good disk/);

  const report = { serial_number: 'WD-1', smart_status: { passed: false } };
  writeFileSync(join(root, `${pid}.json`), JSON.stringify(report));
  // Adding a disk makes the host ask all of them at once.
  await shoalOk('host', 'disk', 'add', 'shoal-2', second);
  await until('the disk is named', { withinMs: minuteMs, catches: true }, async () =>
    (await cloud.health()).findings.some((text) => /second disk is failing: .*WD-1.*moves off/.test(text)),
  );
  t.log(await shoalOk('host', 'disk', 'list'));
  await until('the other hosts have its share', { withinMs: 3 * minuteMs, catches: true }, async () => {
    const { partitions } = await json('host', 'show', 'shoal-2');
    return partitions <= 1;
  });

  mkdirSync(join(root, 'third'));
  writeFileSync(join(root, `${pid}.json`), JSON.stringify({ smart_status: { passed: true } }));
  await shoalOk('host', 'disk', 'add', 'shoal-2', join(root, 'third'));
  await shoalOk('host', 'disk', 'drain', 'shoal-2', second, '--wait');
  t.deepEqual(readdirSync(second), ['lost+found']);
  const openFiles = globSync('/proc/[0-9]*/fd/*').flatMap((link) => {
    try {
      return readlinkSync(link);
    } catch {
      return [];
    }
  });
  t.deepEqual(
    openFiles.filter((path) => `${path}/`.startsWith(`${second}/`)),
    [],
    'it can be unmounted',
  );
  t.is((await cloud.host('shoal-2')).pid, pid, 'the agent never restarted');
  await shoalOk('health', '--wait');
  for (const [at, body] of bodies.entries()) t.true(body.equals(await (await call(`/${at}`)).bytes()));
});
