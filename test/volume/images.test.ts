import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { qcow2Stream } from '../../agent/volume/image/qcow2-stream.ts';
import { rawStream } from '../../agent/volume/image/raw-stream.ts';
import { run } from '../e2e/cloud.ts';
import { lacking, skipIf } from '../skip.ts';
import { MiB, openCluster } from './serve.ts';

const extentsAt = (offsets) =>
  offsets.map((offset, index) => ({ offset, bytes: Buffer.alloc(72 * 1024, index + 1) }));

skipIf(test, lacking('qemu-utils'))(
  'images: QEMU finds the qcow2 of a disk sound and reads its data',
  async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'shoal-qcow2-'));
    t.teardown(() => rm(directory, { recursive: true }));
    const [file, raw] = [join(directory, 'disk.qcow2'), join(directory, 'disk.raw')];
    const small = extentsAt([4096, MiB - 4096, 8 * MiB - 72 * 1024]);
    await writeFile(
      file,
      qcow2Stream(() => small, 8 * MiB),
    );
    await writeFile(
      raw,
      rawStream(() => small, 8 * MiB),
    );
    t.like(await run('qemu-img', ['compare', '-f', 'qcow2', '-F', 'raw', file, raw]), {
      status: 0,
      out: 'Images are identical.\n',
    });

    for (const offsets of [[], [0, 512 * MiB - 4096, 5 * 2 ** 40, 2 ** 44 - 72 * 1024]]) {
      await writeFile(
        file,
        qcow2Stream(() => extentsAt(offsets), 2 ** 44),
      );
      t.is((await run('qemu-img', ['check', '-f', 'qcow2', file])).status, 0);
      const reads = offsets.flatMap((offset, index) => ['-c', `read -P ${index + 1} ${offset} 72k`]);
      t.is((await run('qemu-io', ['-f', 'qcow2', '-c', 'read -P 0 1M 1M', ...reads, file])).status, 0);
    }
  },
);

test('images: a volume becomes an image with its properties, and a volume from that image is bootable', async (t) => {
  const { create, write, act, reach, call, glance, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 2 });
  await write(id, { 1: 1 });
  await act(id, {
    'os-set_image_metadata': { metadata: { os_distro: 'debian', checksum: 'old', min_ram: '64' } },
  });
  const { body } = await act(id, {
    'os-volume_upload_image': { image_name: 'golden', disk_format: 'qcow2' },
  });
  const imageId = body['os-volume_upload_image'].image_id;
  await reach('volume', id, 'available');
  t.like(await glance.images.find(imageId), {
    status: 'active',
    minRamMiB: 64,
    data: { virtualBytes: 2 ** 31 },
  });
  t.is((await call('POST', '/volumes', { volume: { size: 1, imageRef: imageId } })).status, 400);
  t.is(
    (await call('POST', '/volumes', { volume: { size: 2, imageRef: imageId } }, { token: 'member:p2' }))
      .status,
    400,
  );
  t.like(await create('volume', { size: 2, imageRef: 'golden' }), {
    bootable: 'true',
    volume_image_metadata: { image_id: imageId, os_distro: 'debian', min_ram: '64' },
  });
  await assertTidy();
});

test('images: the property cinder_img_volume_type gives a new volume its type', async (t) => {
  const { create, act, reach, call } = await openCluster(t);
  await call('POST', '/types', { volume_type: { name: 'fast' } }, { token: 'admin' });
  const { id } = await create('volume', { size: 1 });
  await act(id, { 'os-set_image_metadata': { metadata: { cinder_img_volume_type: 'fast', self: 'x' } } });
  const { body } = await act(id, { 'os-volume_upload_image': { image_name: 'typed', disk_format: 'qcow2' } });
  await reach('volume', id, 'available');
  const imageRef = `http://cloud/image/v2/images/${body['os-volume_upload_image'].image_id}`;
  t.is((await create('volume', { size: 1, imageRef })).volume_type, 'fast');
  t.is(
    (await create('volume', { size: 1, imageRef, volume_type: '__DEFAULT__' })).volume_type,
    '__DEFAULT__',
  );
});
