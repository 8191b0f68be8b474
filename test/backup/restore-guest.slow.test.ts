/** A cluster with a writing guest is backed up to a second shoal, deleted, and restored. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { qemuMissing, run } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { openClouds } from './dev-clouds.ts';

/** Syncs each number to the root disk and then to the volume. Each boot prints what it found on both. */
const writer = `#!/bin/sh
cat > /etc/writer <<'END'
#!/bin/sh
mkdir -p /data
until mount -t ext4 /dev/vdb /data; do sleep 1; done
. /etc/record-tools
open_logs /log /data/log
count=$(count_of /log)
echo "records found $count $(count_of /data/log)." > /dev/console
[ $count = 0 ] || exit
while rest 0.1; do
  count=$((count + 1))
  for log in /log /data/log; do echo $count >> $log || exit; done
  echo "records synced $count." > /dev/console
done
END
chmod +x /etc/writer; echo '::once:/etc/writer' >> /etc/inittab; sync
/etc/writer > /dev/null 2>&1 &
`;

const must = async (program, ...words) => {
  const { status, out, err } = await run(program, words);
  if (status !== 0) throw new Error(`${program} ended with ${status}: ${out}${err}`);
};

skipIf(test, qemuMissing())(
  'restore: a guest comes back with both disks at one instant, and a host joins',
  async (t) => {
    t.timeout(20 * minuteMs);
    await using cleanUp = new AsyncDisposableStack();
    const { directory, cloud } = await openClouds(cleanUp);
    const [site, old, restored] = [await cloud('site'), await cloud('old'), await cloud('restored')];
    const file = (name) => join(directory, name);
    await Promise.all([site.up(1), old.up(1)]);
    await writeFile(file('writer'), writer);
    await site.ok('object', 'put', 'offsite', file('writer'));
    await must('/usr/sbin/mke2fs', '-q', '-t', 'ext4', file('data.raw'), '16M');
    await old.ok('image', 'create', 'guest', '--file', await guestImage());
    await old.ok('image', 'create', 'data', '--file', file('data.raw'));
    const volume = await old.json('volume', 'create', 'data', '--size', '1', '--image', 'data', '--wait');
    const { id } = await old.json(
      'server',
      'create',
      'writer',
      '--image',
      'guest',
      '--flavor',
      '42',
      '--user-data',
      file('writer'),
      '--wait',
    );
    await old.ok('volume', 'attach', 'data', 'writer', '--wait');

    const folderIn = ({ data }) => join(data, 'shoal-1/machines', id);
    const printed = (where, pattern) =>
      until(`the guest prints ${pattern}`, async () => {
        await sleep(200);
        const text = await readFile(join(folderIn(where), 'console.log'), 'latin1').catch(() => '');
        return [...text.matchAll(pattern)].at(-1)?.slice(1).map(Number);
      });
    const [synced] = await printed(old, /records synced (\d\d+)\./g);
    const access = [
      '--endpoint',
      site.s3Url,
      '--credentials-file',
      join(site.data, 's3.env'),
      '--key-file',
      file('recovery.key'),
    ];
    await old.ok('backup', 'target', 'add', 'offsite', '--url', 's3://offsite/shoal', ...access);
    await old.ok('backup', 'run', '--wait');
    const password = await old.adminPassword();
    const serverIn = async (where) =>
      (await (await where.login('admin', password)).call('GET', `/compute/v2.1/servers/${id}`)).server;
    const before = await serverIn(old);
    await old.destroy();

    t.log(await restored.up(1, '--from', 's3://offsite/shoal', ...access));
    t.log(await restored.finding('RESTORE_RUNNING'));
    const [onRoot, onVolume] = await printed(restored, /records found (\d+) (\d+)\./g);
    t.true(onVolume >= synced, `${synced} were synced before the backup, and ${onVolume} are left`);
    t.true(
      onRoot === onVolume || onRoot === onVolume + 1,
      `${onRoot} on the root disk and ${onVolume} on the volume`,
    );
    const after = await serverIn(restored);
    t.is(after.status, 'ACTIVE');
    for (const field of [
      'addresses',
      'flavor',
      'tenant_id',
      'user_id',
      'os-extended-volumes:volumes_attached',
    ])
      t.deepEqual(
        JSON.stringify(after[field]).replaceAll(restored.apiUrl, old.apiUrl),
        JSON.stringify(before[field]),
      );
    t.like(await restored.json('volume', 'show', 'data'), { id: volume.id });

    await restored.up(2);
    await restored.finding('RESTORE_RUNNING', false);
    await site.destroy();
    await restored.ok('server', 'pause', 'writer', '--wait');
    const { disks } = await (await restored.login('admin', password)).call(
      'GET',
      `/compute/v2.1/servers/${id}/shoal-disks`,
    );
    t.is(disks.length, 2);
    for (const [index, { id: diskId }] of disks.entries()) {
      const part = index === 0 ? 'offset=1M,size=127M' : 'size=16M';
      const source = `driver=raw,${part},file.driver=nbd,file.path=${diskId}.sock`;
      await must(
        'env',
        '-C',
        folderIn(restored),
        'qemu-img',
        'convert',
        '--image-opts',
        source,
        file('copy.raw'),
      );
      await must('/usr/sbin/e2fsck', '-y', '-E', 'journal_only', file('copy.raw'));
      await must('/usr/sbin/e2fsck', '-fn', file('copy.raw'));
    }
  },
);
