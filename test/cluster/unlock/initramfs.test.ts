import { mkdtempDisposableSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import test from 'ava';
import { watchImages } from '../../../agent/cluster/unlock/system/initramfs.ts';

test('initramfs: the image of every kernel must have the script, and each is listed once', async (t) => {
  using boot = mkdtempDisposableSync(join(tmpdir(), 'shoal-boot-'));
  const listed = [];
  const good = new Set(['initrd.img-6.2']);
  const lacking = watchImages(boot.path, async (path) => listed.push(path) && good.has(basename(path)));
  t.is((await lacking()).length, 1);
  const images = ['6.1', '6.2', '6.2.dpkg-bak', '7.0'].map((version) => `initrd.img-${version}`);
  for (const name of [...images, 'vmlinuz-6.1', 'vmlinuz-6.2']) writeFileSync(join(boot.path, name), '');
  const older = join(boot.path, 'initrd.img-6.1');
  t.deepEqual(await lacking(), [older]);
  good.add('initrd.img-6.1');
  utimesSync(older, 1, 1);
  t.deepEqual(await lacking(), []);
  t.is(listed.length, 3);
});
