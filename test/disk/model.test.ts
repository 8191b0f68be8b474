/** Random writes, discards, snapshots, clones, moves and restarts, compared with plain files. */
import { createCipheriv } from 'node:crypto';
import { closeSync, copyFileSync, ftruncateSync, openSync, readSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { KiB, MiB } from '../../proto/units.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { prng } from '../sim/prng.ts';
import { until } from '../until.ts';
import { startRig } from './rig.ts';

useVirtualTime(test);

const seeds = Number(process.env.SHOAL_SEEDS ?? 3);
const steps = 150;
/** Most I/O falls near the border of two leaves of the block map. */
const [from, windowBytes] = [15 * MiB, 2 * MiB];

const withFile = (path, work) => {
  const fd = openSync(path, 'r+');
  try {
    return work(fd);
  } finally {
    closeSync(fd);
  }
};
const readFile = (path, offset, length) =>
  withFile(path, (fd) => {
    const bytes = Buffer.alloc(length);
    readSync(fd, bytes, 0, length, offset);
    return bytes;
  });

const run = async (t, seed) => {
  const random = prng(seed);
  // The collector is as eager as can be: it must never take a chunk that is needed.
  const eager = { collectGraceMs: 100, collectEveryMs: 500 };
  await using rig = await startRig([3, 1, 2][seed % 3], { segmentBytes: 256 * KiB }, eager);
  // Transfers take time, so that compaction, sweeps and the collector overlap with the steps.
  const pause = () => steadyTimers.sleep(Math.random() * 40);
  rig.cluster.bulkHook = pause;
  const stream = createCipheriv('aes-128-ctr', Buffer.alloc(16, seed), Buffer.alloc(16));
  const directory = dirname(rig.hosts[0].socketOf('x'));
  const disks = [];
  const snapshots = [];
  let count = 0;
  const anyHost = () => random.pick(rig.hosts).disks;
  const newFile = (source) => {
    const path = join(directory, `file-${count++}`);
    if (source) copyFileSync(source, path);
    else closeSync(openSync(path, 'w'));
    return path;
  };
  const range = () => {
    const unit = random.pick([4096, 4096, 512, 1]);
    const length = Math.ceil((1 + random.int(random.pick([8 * KiB, 64 * KiB, 600 * KiB]))) / unit) * unit;
    return [from + random.int((windowBytes - length) / unit) * unit, length];
  };
  const device = (disk) => disk.host.deviceOf(disk.id);
  const compare = async (disk, offset = from, length = windowBytes) =>
    t.true(
      readFile(disk.file, offset, length).equals(await device(disk).read(offset, length)),
      `${disk.id} at ${offset}`,
    );
  const create = async (snapshot) => {
    const disk = {
      id: `disk-${count}`,
      file: newFile(snapshot?.file),
      host: random.pick(rig.hosts),
      epoch: 1,
    };
    disk.sizeBytes = snapshot?.sizeBytes ?? from + windowBytes;
    await anyHost().create({
      id: disk.id,
      projectId: 'p',
      sizeBytes: disk.sizeBytes,
      source: snapshot && { snapshot },
    });
    await disk.host.attach(disk.id);
    disks.push(disk);
  };
  const remove = async (disk) => {
    disks.splice(disks.indexOf(disk), 1);
    await anyHost().delete(disk.id);
    await disk.host.disks.release(disk.id);
  };
  const write = async (disk) => {
    const [offset, length] = range();
    const bytes = stream.update(Buffer.alloc(length));
    await device(disk).write(offset, bytes);
    withFile(disk.file, (fd) => writeSync(fd, bytes, 0, length, offset));
  };
  const whileDetached = async (disk, work) => {
    await disk.host.disks.release(disk.id);
    await work();
    await disk.host.attach(disk.id, disk.epoch);
  };
  const actions = {
    async discard(disk) {
      const [offset, length] = random.chance(0.1) ? [0, from + MiB + random.int(MiB)] : range();
      await device(disk).zero(offset, length);
      const start = Math.max(offset, from);
      withFile(disk.file, (fd) => writeSync(fd, Buffer.alloc(offset + length - start), 0, undefined, start));
    },
    read: (disk) => compare(disk, ...range()),
    flush: (disk) => device(disk).flush(),
    async snapshot(disk) {
      const ref = { diskId: disk.id, snapshotId: `snapshot-${count}` };
      snapshots.push({ ...ref, file: newFile(disk.file), ...(await anyHost().snapshot(ref)) });
    },
    clone: () => snapshots.length > 0 && disks.length < 4 && create(random.pick(snapshots)),
    deleteSnapshot: () =>
      snapshots.length > 0 && anyHost().deleteSnapshot(snapshots.splice(random.int(snapshots.length), 1)[0]),
    delete: (disk) => disks.length > 1 && remove(disk),
    async revert(disk) {
      const snapshot = snapshots.find(({ diskId }) => diskId === disk.id);
      if (!snapshot) return;
      await whileDetached(disk, () => anyHost().revert(snapshot));
      disk.file = newFile(snapshot.file);
    },
    async restore(disk) {
      const snapshot = snapshots.findLast(({ sizeBytes }) => sizeBytes <= disk.sizeBytes);
      if (!snapshot) return;
      await whileDetached(disk, () => anyHost().write(disk.id, anyHost().read(snapshot)));
      disk.file = newFile(snapshot.file);
    },
    async grow(disk) {
      disk.sizeBytes += 4096;
      await anyHost().grow(disk.id, disk.sizeBytes);
      withFile(disk.file, (fd) => ftruncateSync(fd, disk.sizeBytes));
      await compare(disk, disk.sizeBytes - 8192, 8192);
    },
    async move(disk) {
      const [source, target] = [disk.host, random.pick(rig.hosts)];
      disk.host = target;
      disk.epoch += 1;
      await target.attach(disk.id, disk.epoch, { follow: source !== target });
      await compare(disk);
      await target.attach(disk.id, disk.epoch);
      if (source !== target) await source.disks.release(disk.id);
    },
    async restart() {
      const host = random.pick(rig.hosts);
      await host.restart();
      for (const disk of disks) if (disk.host === host) await host.attach(disk.id, disk.epoch);
    },
    toggleEncryption() {
      rig.faults.isEncrypted = !rig.faults.isEncrypted;
    },
  };

  await create();
  for (let step = 0; step < steps; step++) {
    if (step % 5 === 0) await pause();
    const disk = random.pick(disks);
    await (random.chance(0.55) ? write(disk) : actions[random.pick(Object.keys(actions))](disk));
  }
  for (const disk of disks) await compare(disk);
  for (const disk of [...disks]) await remove(disk);
  for (const snapshot of snapshots) {
    const bytes = Buffer.alloc(windowBytes);
    for await (const extent of anyHost().read(snapshot)) bytes.set(extent.bytes, extent.offset - from);
    t.true(bytes.equals(readFile(snapshot.file, from, windowBytes)), snapshot.snapshotId);
    await anyHost().deleteSnapshot(snapshot);
  }
  await until('all space is given back', async () => (await rig.storedBytes()) === 0, 30_000);
  await until('all logs are dropped', () => rig.hosts.every((host) => host.logs().length === 0), 30_000);
};

for (let seed = 1; seed <= seeds; seed++)
  test.serial(`disks: seed ${seed} reads like plain files, and leaves nothing behind`, (t) => run(t, seed));
