/** Fencing, damage, space and bad requests, on hosts in one process. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { openRecords } from '../../agent/disk/record.ts';
import { ShoalError } from '../../proto/error.ts';
import { GiB, KiB, MiB } from '../../proto/units.ts';
import { useVirtualTime } from '../fake/steady-time.ts';
import { until } from '../until.ts';
import { startRig } from './rig.ts';

useVirtualTime(test);

const disk = { id: 'd', projectId: 'p', sizeBytes: GiB };
const snapshot = { diskId: 'd', snapshotId: 's' };

/** The first host serves a disk that starts with `bytes`. */
const startWritten = async (bytes, count = 3) => {
  const rig = await startRig(count);
  const [host] = rig.hosts;
  await host.disks.create(disk);
  const device = await host.attach('d');
  await device.write(0, bytes);
  return Object.assign(rig, { host, device });
};
const holds = async (device, bytes, offset = 0) => bytes.equals(await device.read(offset, bytes.length));
const flip = (path, at) => {
  const bytes = readFileSync(path);
  bytes[at] ^= 1;
  writeFileSync(path, bytes);
};
const compact = async ({ host }) => {
  await host.disks.snapshot(snapshot);
  await host.disks.deleteSnapshot(snapshot);
};
const untilState = (host, state) => until(`the export is ${state}`, () => host.stateOf('d') === state);

test('takeover: a writer that is cut off cannot flush, and its successor has what it flushed', async (t) => {
  const bytes = randomBytes(8 * KiB);
  await using rig = await startWritten(bytes);
  await rig.device.flush();
  rig.setDown(0, true);
  await rig.device.write(0, randomBytes(4 * KiB));
  const flushed = t.throwsAsync(rig.device.flush(), { code: 'GONE' });
  t.true(await holds(await rig.hosts[1].attach('d', 2), bytes));
  await flushed;
  await untilState(rig.host, 'lost');
  t.false(existsSync(rig.host.socketOf('d')));
  await t.throwsAsync(rig.host.attach('d', 3), { code: 'CONFLICT', message: /must be released/ });
});

test('damage: a writer whose record has gone back compacts into a version that it has not used', async (t) => {
  const bytes = randomBytes(8 * KiB);
  await using rig = await startWritten(bytes);
  const records = openRecords(rig.tables);
  const earlier = await records.get('d');
  await compact(rig);
  const { version } = await records.get('d');
  await records.change('d', () => earlier);
  await rig.device.write(MiB, bytes);
  await compact(rig);
  t.true((await records.get('d')).version > version);
  t.true((await holds(rig.device, bytes)) && (await holds(rig.device, bytes, MiB)));
});

test('takeover: a follower whose promotion met a full disk is promoted by the next attempt', async (t) => {
  await using rig = await startWritten(randomBytes(512));
  const [, target] = rig.hosts;
  await target.attach('d', 2, { follow: true });
  const { transact } = target.keyValue;
  target.keyValue.transact = () => Promise.reject(new ShoalError('DISK_FULL', 'The disk is full'));
  await t.throwsAsync(target.attach('d', 2), { code: 'DISK_FULL' });
  target.keyValue.transact = transact;
  await target.attach('d', 2);
  t.is(target.stateOf('d'), 'serving');
});

test('takeover: a follower reads nothing once another writer has had the disk', async (t) => {
  await using rig = await startWritten(randomBytes(512));
  const [a, b, c] = rig.hosts;
  const follower = await b.attach('d', 2, { follow: true });
  await a.disks.detach('d', 'server');
  await (await c.attach('d', 1, { writer: { id: 'other', epoch: 1 } })).write(0, Buffer.alloc(512, 7));
  const read = follower.read(0, 512).catch((error) => error.code);
  await until('the follower is lost', () => b.stateOf('d') === 'lost');
  t.is(await read, 'GONE');
});

test('takeover: other writers, and lower or equal epochs on other hosts, are refused and leave nothing', async (t) => {
  await using rig = await startWritten(randomBytes(512));
  const [a, b] = rig.hosts;
  await a.attach('d', 5);
  for (const writer of [
    { id: 'server', epoch: 4 },
    { id: 'server', epoch: 5 },
    { id: 'other', epoch: 9 },
  ])
    await t.throwsAsync(b.attach('d', 0, { writer }), { code: 'CONFLICT' });
  t.deepEqual(b.disks.exports(), []);
  t.is(a.stateOf('d'), 'serving');
  await b.disks.detach('d', 'other');
  t.like(await b.disks.get('d'), { writer: { id: 'server', epoch: 5, hostId: a.id } });
  await b.disks.detach('d', 'server');
  await untilState(a, 'lost');
  await t.throwsAsync(b.attach('d', 4), { code: 'CONFLICT' });
  await b.attach('d', 0, { writer: { id: 'other', epoch: 1 } });
});

test('restart: unflushed writes survive, unless the local log is gone, and then the export is lost', async (t) => {
  const bytes = randomBytes(4 * KiB);
  await using rig = await startWritten(bytes);
  await rig.host.restart();
  t.true(await holds(rig.host.deviceOf('d'), bytes));
  await rig.host.deviceOf('d').write(4096, bytes);
  await rig.host.restart(() => rig.host.logs().map((path) => rmSync(path, { force: true })));
  await untilState(rig.host, 'lost');
  await rig.host.disks.release('d');
  t.true(await holds(await rig.host.attach('d'), bytes));
});

test('log: a dead host is replaced, and a damaged local copy is read from another', async (t) => {
  const bytes = randomBytes(8 * KiB);
  await using rig = await startWritten(bytes, 4);
  await rig.device.flush();
  flip(rig.host.logs()[0], 5000);
  t.true(await holds(rig.device, bytes));
  t.deepEqual(rig.hosts[3].logs(), []);
  rig.setDown(1, true);
  await until('the log has moved', async () => {
    const { segments } = await rig.record('d');
    return segments.length === 1 && segments[0].copies.some(({ hostId }) => hostId === rig.hosts[3].id);
  });
  t.true(await holds(rig.device, bytes));
});

test('packs: a damaged copy is never served and is repaired', async (t) => {
  const bytes = randomBytes(64 * KiB);
  await using rig = await startWritten(bytes);
  await compact(rig);
  t.true(await holds(rig.device, bytes));
  const [id] = await until('the pack is everywhere', async () => {
    const lists = await Promise.all(rig.cluster.hosts.map((host) => host.files()));
    return lists.every((list) => list.length === 1) && lists[0];
  });
  const store = rig.cluster.host(0);
  const good = store.bytesOf(id);
  store.damage(id, 100);
  t.true(await holds(rig.device, bytes));
  await until('it is repaired', () => good.equals(store.bytesOf(id)));
});

test('packs: without a good copy the read fails', async (t) => {
  await using rig = await startWritten(randomBytes(4 * KiB), 1);
  await compact(rig);
  const store = rig.cluster.host(0);
  store.damage((await store.files())[0], 100);
  await t.throwsAsync(rig.device.read(0, 4096), { code: 'DAMAGED' });
});

test('encryption: neither logs nor packs hold the plain bytes', async (t) => {
  await using rig = await startRig();
  const [host] = rig.hosts;
  const bytes = Buffer.alloc(8 * KiB, 'a secret');
  const isExposed = (paths) => paths.some((path) => readFileSync(path).includes('a secret'));
  rig.faults.isEncrypted = true;
  await host.disks.create(disk);
  const device = await host.attach('d');
  await device.write(0, bytes);
  await device.flush();
  const logs = rig.hosts.flatMap((each) => each.logs()).filter((path) => statSync(path).size > bytes.length);
  t.true(logs.length >= 2 && !isExposed(logs));
  await compact({ host });
  const packs = await until('the pack is here', async () => (await rig.cluster.host(0).files())[0]);
  const stored = rig.cluster.host(0).bytesOf(packs);
  t.true(stored.length > 0 && !stored.includes('a secret'));
  t.true(await holds(device, bytes));
});

test('space: overwritten, discarded and deleted data is given back, and a clone outlives its parent', async (t) => {
  const bytes = randomBytes(2 * MiB);
  await using rig = await startWritten(bytes, 1);
  const { host, device } = rig;
  const shrinksTo = (limit) =>
    until(`${limit} bytes are stored`, async () => (await rig.storedBytes()) <= limit, 60_000);
  await compact(rig);
  // Three of every four blocks, so that no pack dies by itself.
  for (let offset = 0; offset < bytes.length; offset += 16 * KiB) {
    await device.zero(offset, 12 * KiB);
    bytes.fill(0, offset, offset + 12 * KiB);
  }
  await compact(rig);
  await shrinksTo(0.6 * MiB);
  await host.disks.snapshot(snapshot);
  await host.disks.create({ ...disk, id: 'clone', source: { snapshot } });
  await host.disks.deleteSnapshot(snapshot);
  await host.disks.delete('d');
  await until('the parent is gone', async () => !(await rig.record('d')));
  t.true((await rig.storedBytes()) <= 0.6 * MiB);
  const clone = await host.attach('clone');
  t.true(await holds(clone, bytes));
  await clone.zero(0, GiB);
  await host.disks.release('clone');
  await shrinksTo(0);
});

test('full: writes are refused and health says why, reads go on, and writes resume', async (t) => {
  const bytes = randomBytes(MiB);
  await using rig = await startWritten(Buffer.alloc(0));
  const states = [];
  rig.host.disks.onChange(({ state }) => states.push(state));
  rig.faults.isFull = true;
  await rig.device.write(0, bytes);
  await untilState(rig.host, 'full');
  await t.throwsAsync(rig.device.write(0, bytes), { code: 'DISK_FULL' });
  await t.throwsAsync(rig.host.disks.snapshot(snapshot), { code: 'DISK_FULL' });
  t.regex(
    rig.host.disks
      .problems()
      .map(({ reason, text }) => `${reason} ${text}`)
      .join(),
    /VOLUME_OUT_OF_SPACE disk d of server is paused.*cluster has no room/,
  );
  await rig.device.flush();
  t.true(await holds(rig.device, bytes));
  rig.faults.isFull = false;
  await untilState(rig.host, 'serving');
  await rig.device.write(MiB, bytes);
  t.deepEqual(states, ['full', 'serving']);
});

test('full: a disk with writes in its log opens from the reserve, and takes no more of it', async (t) => {
  const bytes = randomBytes(MiB);
  await using rig = await startWritten(Buffer.alloc(0));
  rig.faults.isFull = true;
  await rig.device.write(0, bytes);
  await rig.device.flush();
  await untilState(rig.host, 'full');
  rig.faults.isKnownFull = true;
  const device = await rig.hosts[1].attach('d', 2);
  t.true(await holds(device, bytes));
  await t.throwsAsync(device.write(0, bytes), { code: 'DISK_FULL' });
});

test('full: a flush that no other host takes fails instead of waiting', async (t) => {
  await using rig = await startWritten(Buffer.alloc(0));
  for (const index of [1, 2]) rig.setDown(index, true);
  await rig.device.write(0, randomBytes(4 * KiB));
  rig.faults.isKnownFull = true;
  await until('writes are refused', () =>
    rig.device.write(0, randomBytes(4 * KiB)).then(
      () => false,
      ({ code }) => code === 'DISK_FULL',
    ),
  );
  await t.throwsAsync(rig.device.flush(), { code: 'DISK_FULL' });
  for (const index of [1, 2]) rig.setDown(index, false);
});

test('full: a trim frees space behind a stuck log, and lets no new writes into the reserve', async (t) => {
  const bytes = randomBytes(MiB);
  await using rig = await startWritten(bytes, 1);
  await compact(rig);
  rig.faults.isFull = true;
  const last = randomBytes(4 * KiB);
  await rig.device.write(2 * MiB, last);
  await untilState(rig.host, 'full');
  const { version } = await rig.record('d');
  await rig.device.trim(512, MiB);
  await rig.device.flush();
  await until('the log is compacted', async () => (await rig.record('d')).version > version);
  await t.throwsAsync(rig.device.write(0, bytes), { code: 'DISK_FULL' });
  await until('the space is back', async () => (await rig.storedBytes()) < 128 * KiB, 60_000);
  t.true(await holds(rig.device, bytes.fill(0, 4 * KiB)));
  t.true(await holds(rig.device, last, 2 * MiB));
});

test('large disks: opening reads nothing, and a read loads one path of the block map', async (t) => {
  await using rig = await startRig(1);
  const [host] = rig.hosts;
  const bytes = randomBytes(4 * KiB);
  await host.disks.create({ ...disk, sizeBytes: 1024 * GiB });
  await host.disks.write(
    'd',
    Array.from({ length: 256 }, (_, index) => ({ offset: 4 * index * GiB, bytes })),
  );
  await until('it is swept', async () => (await rig.record('d')).swept === (await rig.record('d')).changes);
  await host.restart();
  rig.faults.chunkReads = 0;
  const device = await host.attach('d');
  t.true(await holds(device, bytes, 1000 * GiB));
  t.true(rig.faults.chunkReads <= 4, `${rig.faults.chunkReads} reads`);
});

test('quiet disks: a fragmented range is gathered, and then takes few reads and no more space', async (t) => {
  const bytes = randomBytes(MiB);
  await using rig = await startWritten(Buffer.alloc(0), 1);
  for (let first = 0; first < 32; first++) {
    for (let at = first * 4 * KiB; at < MiB; at += 128 * KiB)
      await rig.device.write(at, bytes.subarray(at, at + 4 * KiB));
    await compact(rig);
  }
  await until('its packs are replaced', async () => (await rig.cluster.host(0).files()).length < 12);
  rig.faults.chunkReads = 0;
  t.true(await holds(rig.device, bytes));
  t.true(rig.faults.chunkReads < 16, `${rig.faults.chunkReads} reads`);
  t.true((await rig.storedBytes()) < 1.2 * MiB);
});

test('partial writes to one block that run side by side all take effect', async (t) => {
  const bytes = randomBytes(4 * KiB);
  await using rig = await startWritten(randomBytes(4 * KiB), 1);
  await compact(rig);
  await Promise.all(
    [0, 1, 2, 3, 4, 5, 6, 7].map((n) => rig.device.write(512 * n, bytes.subarray(512 * n, 512 * n + 512))),
  );
  t.true(await holds(rig.device, bytes));
});

test('bad requests are refused and change nothing', async (t) => {
  const bytes = randomBytes(4 * KiB);
  await using rig = await startWritten(bytes, 1);
  const { disks } = rig.host;
  await disks.snapshot(snapshot);
  await disks.create(disk);
  await disks.create({ ...disk, id: 'idle', source: { snapshot } });
  writeFileSync(rig.host.socketOf('file'), 'mine');
  const refused = {
    BAD_REQUEST: [
      ...[0, 100, -4096, Number.NaN, 2 ** 60].map(
        (sizeBytes) => () => disks.create({ ...disk, id: 'e', sizeBytes }),
      ),
      () => disks.create({ ...disk, id: '../e' }),
      () => disks.create({ ...disk, id: 'e', sizeBytes: MiB, source: { snapshot } }),
      () => disks.grow('d', MiB),
      () =>
        disks.write('idle', [
          { offset: 8192, bytes },
          { offset: 0, bytes },
        ]),
      () => disks.write('idle', [{ offset: GiB, bytes }]),
      () => rig.host.attach('idle', 1, { socketPath: rig.host.socketOf('no/folder') }),
    ],
    CONFLICT: [
      () => disks.create({ ...disk, projectId: 'another' }),
      () => disks.revert(snapshot),
      () => disks.write('d', []),
      ...['file', 'd'].map(
        (name) => () => rig.host.attach('idle', 1, { socketPath: rig.host.socketOf(name) }),
      ),
    ],
    NOT_FOUND: [
      () => disks.create({ ...disk, id: 'e', source: { snapshot: { ...snapshot, snapshotId: 'none' } } }),
      () => disks.snapshot({ ...snapshot, diskId: 'e' }),
      () => rig.host.attach('e'),
    ],
    RANGE_NOT_SATISFIABLE: [() => rig.device.write(GiB - 1, bytes), () => rig.device.read(GiB, 1)],
  };
  for (const [code, calls] of Object.entries(refused))
    for (const call of calls) await t.throwsAsync(call, { code }, `${call}`);
  t.is(await disks.get('e'), undefined);
  t.is(readFileSync(rig.host.socketOf('file'), 'utf8'), 'mine');
  t.true((await holds(rig.device, bytes)) && (await holds(await rig.host.attach('idle'), bytes)));
  t.is(statSync(rig.host.socketOf('idle')).mode & 0o777, 0o600);
});

test('sockets: a long path works, has its owner, comes back when it was removed, and goes with the export', async (t) => {
  await using rig = await startRig(1);
  const [host] = rig.hosts;
  const folder = host.socketOf('f'.repeat(150));
  const owner =
    process.getuid() === 0 ? { uid: 54321, gid: 54321 } : { uid: process.getuid(), gid: process.getgid() };
  const request = { socketPath: `${folder}/nbd`, owner };
  await host.disks.create(disk);
  for (let round = 0; round < 2; round++) {
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder);
    await host.attach('d', 1, request);
    t.like(statSync(request.socketPath), { ...owner, mode: 0o140600 });
  }
  await host.disks.release('d');
  t.false(existsSync(request.socketPath));
  await host.attach('d', 1, request);
  await host.restart(() => rmSync(folder, { recursive: true }));
  t.is(host.stateOf('d'), 'lost');
});

test('janitor: a log that nobody can recover is reported, and recovered when its hosts return', async (t) => {
  const bytes = randomBytes(4 * KiB);
  await using rig = await startWritten(bytes);
  const { disks } = rig.hosts[2];
  await rig.device.flush();
  for (const index of [0, 1]) rig.setDown(index, true);
  await disks.detach('d', 'server');
  t.regex(
    await until('it is reported', () => disks.problems()[0]?.text),
    /last writes to disk d are still in its log/,
  );
  rig.setDown(1, false);
  await until(
    'it is recovered',
    async () => disks.problems().length === 0 && (await rig.record('d')).segments.length === 0,
  );
  t.true(await holds(await rig.hosts[2].attach('d', 2), bytes));
});

test('takeover: a repeated request to follow leaves the disk with its writer', async (t) => {
  await using rig = await startWritten(randomBytes(512), 2);
  const [a, b] = rig.hosts;
  await b.attach('d', 2, { follow: true });
  await b.attach('d', 2, { follow: true });
  t.is(b.stateOf('d'), 'following');
  t.is((await rig.record('d')).holder.hostId, a.id);
});

test('log: it moves off a leaving host, and again when the next one leaves', async (t) => {
  await using rig = await startWritten(randomBytes(512));
  const holders = async () => (await rig.record('d')).segments.at(-1).copies.map(({ hostId }) => hostId);
  for (const { id } of rig.hosts.slice(1)) {
    rig.faults.leaving = new Set([id]);
    await until('the log has left the host', async () => !(await holders()).includes(id));
  }
  t.deepEqual(await holders(), [rig.hosts[0].id, rig.hosts[1].id]);
});
