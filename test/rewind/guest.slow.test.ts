/** The commands on three real agents, with a real guest that writes numbered records on its root disk and a volume. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { minuteMs } from '../../proto/units.ts';
import { qemuMissing, run, startCloud } from '../e2e/cloud.ts';
import { guestImage } from '../guest/guest.ts';
import { twoDiskWriter } from '../guest/record-writer.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';

const must = async (program, ...words) => {
  const { status, out, err } = await run(program, words);
  if (status !== 0) throw new Error(`${program} ended with ${status}: ${out}${err}`);
};

skipIf(test, qemuMissing())(
  'both disks return to one instant and check clean, also in a copy and after an undo',
  async (t) => {
    t.timeout(20 * minuteMs);
    const cloud = await startCloud(3);
    t.teardown(cloud.stop);
    const { directory, shoalOk } = cloud;
    const json = async (...words) => JSON.parse(await shoalOk(...words, '--output', 'json'));
    const [script, blank, copy] = ['writer.sh', 'blank.raw', 'copy.raw'].map((name) => join(directory, name));
    await writeFile(script, twoDiskWriter);
    await must('/usr/sbin/mke2fs', '-q', '-t', 'ext4', blank, '16M');
    await shoalOk('image', 'create', 'guest', '--file', await guestImage());
    await shoalOk('image', 'create', 'blank', '--file', blank);
    await shoalOk('volume', 'create', 'data', '--size', '1', '--image', 'blank', '--wait');
    const guest = ['--image', 'guest', '--flavor', '42', '--config-drive', '--user-data', script];
    const { id } = await json('server', 'create', 'web', ...guest, '--wait');
    await shoalOk('volume', 'attach', 'data', 'web', '--wait');

    const seen = new Set();
    const logOf = (name) => sleep(2000).then(() => shoalOk('server', 'console-log', name));
    const nextBoot = async (name = 'web') => {
      const [, boot, first, second] = await until('a boot', async () =>
        [...(await logOf(name)).matchAll(/records (\S{36}) found (\d+) and (\d+)\./g)].find(
          ([, each]) => !seen.has(each),
        ),
      );
      seen.add(boot);
      t.true([0, 1].includes(first - second), `the disks end at records ${first} and ${second}`);
      return Number(second);
    };
    const synced = (least = 1) =>
      until('more records', async () => {
        const count = Number([...(await logOf('web')).matchAll(/synced (\d+)\./g)].at(-1)?.[1]);
        return count >= least && count;
      });
    /** Replays each journal as a mount would, and then checks without repairing. */
    const checkFileSystems = async () => {
      await shoalOk('server', 'pause', 'web', '--wait');
      const host = await cloud.host((await json('server', 'show', 'web'))['OS-EXT-SRV-ATTR:host']);
      const headers = { 'x-auth-token': (await cloud.token('shoal')).token };
      const { disks } = await (
        await fetch(`${host.apiUrl}/compute/v2.1/servers/${id}/shoal-disks`, { headers })
      ).json();
      for (const [place, part] of ['offset=1M,size=127M', 'size=16M'].entries()) {
        const source = `driver=raw,${part},file.driver=nbd,file.path=${disks[place].id}.sock`;
        await must(
          'env',
          '-C',
          join(host.dataDir, 'machines', id),
          'qemu-img',
          'convert',
          '--image-opts',
          source,
          copy,
        );
        await must('/usr/sbin/e2fsck', '-y', '-E', 'journal_only', copy);
        await must('/usr/sbin/e2fsck', '-fn', copy);
      }
      await shoalOk('server', 'unpause', 'web', '--wait');
    };

    await nextBoot();
    const before = await synced(5);
    await shoalOk('server', 'point', 'policy', 'web', '1d:7d');
    const point = await until(
      'the scheduled point',
      async () => (await json('server', 'point', 'list', 'web')).points[0],
    );
    const after = await synced();
    const latest = await synced(after + 20);

    const rewound = await json('server', 'rewind', 'web', '--to', point.takenAt);
    const found = await nextBoot();
    t.true(found >= before && found <= after + 1, `${found} lies between ${before} and ${after}`);
    await checkFileSystems();

    await shoalOk('server', 'rewind', 'web', '--to', rewound.undoPointId);
    t.true((await nextBoot()) >= latest);
    await checkFileSystems();

    await shoalOk('server', 'rebuild', 'web', '--image', 'blank', '--wait');
    await shoalOk('server', 'rewind', 'web', '--to', point.id);
    t.is(await nextBoot(), found);
    await shoalOk('server', 'stop', 'web', '--wait');
    await shoalOk('server', 'rewind', 'web', '--to', point.id, '--as', 'earlier');
    t.is(await nextBoot('earlier'), found);

    t.true((await json('server', 'point', 'list', 'web')).usedBytes > 0);
    await shoalOk('server', 'delete', 'web', 'earlier', '--wait');
    await until('the space is back', async () => (await json('rewind-policy')).usedBytes === 0);
  },
);
