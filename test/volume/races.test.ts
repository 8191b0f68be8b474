import { setImmediate as nextTick } from 'node:timers/promises';
import test from 'ava';
import { volumes } from '../../agent/volume/model/collections.ts';
import { minuteMs } from '../../proto/units.ts';
import { hurriedRuntime } from '../fake/idle.ts';
import { until } from '../until.ts';
import { caller, openCluster } from './serve.ts';

const times = (count, make) => Promise.all(Array.from({ length: count }, (_, index) => make(index)));
const statuses = (answers) => answers.map(({ status }) => status).sort();

/** Stops before the first disk operation of that name, until `resume`. */
const pauseAt = (operation: string) => {
  const [reached, resumed] = [Promise.withResolvers(), Promise.withResolvers()];
  let isPaused = false;
  const before = async (name) => {
    if (name === operation) {
      isPaused = true;
      reached.resolve();
    }
    if (isPaused) await resumed.promise;
  };
  return { before, reached: reached.promise, resume: resumed.resolve };
};

test('races: hosts that create and extend at once fill a quota exactly', async (t) => {
  const { addHost, ok, create, assertTidy } = await openCluster(t);
  const existing = await times(4, () => create('volume', { size: 1 }));
  await ok('PUT', '/os-quota-sets/p1', { quota_set: { gigabytes: 10 } }, { token: 'admin' });
  const hosts = await times(4, () => addHost());
  const answers = await times(12, (index) =>
    index < 4
      ? hosts[index].act(existing[index].id, { 'os-extend': { new_size: 2 } })
      : hosts[index % 4].call('POST', '/volumes', { volume: { size: 1 } }),
  );
  t.deepEqual(statuses(answers), [...Array(6).fill(202), ...Array(6).fill(413)]);
  await assertTidy();
});

test('races: of two attachments, a transfer and a deletion, exactly one gets the volume', async (t) => {
  const { addHost, create, assertTidy } = await openCluster(t);
  const [a, b, c, d] = await times(4, () => addHost());
  const reserve = (host, id, serverId) =>
    host.service.attachments.reserve(caller, id, { serverId, deleteOnTermination: false });
  for (let round = 0; round < 8; round++) {
    const { id } = await create('volume', { size: 1 });
    const later = (work) => times(round, () => a.ok('GET', '/limits')).then(work);
    const outcomes = await Promise.allSettled([
      later(() => reserve(a, id, 's1')),
      later(() => reserve(b, id, 's2')),
      c.ok('POST', '/volume-transfers', { transfer: { volume_id: id } }),
      d.ok('DELETE', `/volumes/${id}`),
    ]);
    t.deepEqual(statuses(outcomes), ['fulfilled', 'rejected', 'rejected', 'rejected']);
  }
  await assertTidy();
});

test('races: a clone is completed although its source is deleted meanwhile', async (t) => {
  const { addHost, create, write, read, ok, reach, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  await write(id, { 1: 1 });
  const pause = pauseAt('snapshot');
  const cloning = (await addHost({ before: pause.before })).ok('POST', '/volumes', {
    volume: { source_volid: id },
  });
  await pause.reached;
  await ok('DELETE', `/volumes/${id}`);
  pause.resume();
  const clone = await reach('volume', (await cloning).volume.id, 'available');
  t.deepEqual(await read(clone.id), { 1: 1 });
  (await addHost({ runtime: hurriedRuntime(100) })).service.start();
  await assertTidy();
});

test('races: a frozen host that wakes up after its restore was taken over harms no later write', async (t) => {
  const { addHost, create, write, read, reach, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  await write(id, { 1: 1 });
  const backup = await create('backup', { volume_id: id });
  const pause = pauseAt('create');
  const frozen = await addHost({ before: pause.before });
  const restoring = frozen.ok('POST', `/backups/${backup.id}/restore`, { restore: { volume_id: id } });
  await pause.reached;
  (await addHost({ runtime: hurriedRuntime(100), peers: [frozen.self] })).service.start();
  await reach('volume', id, 'available');
  await write(id, { 2: 2 });
  pause.resume();
  await restoring;
  await assertTidy();
  t.deepEqual(await read(id), { 2: 2 });
});

test('races: a disk that a host creates after it lost its job is freed later, even if that host dies', async (t) => {
  const { addHost, reach, store, disks, assertTidy } = await openCluster(t);
  const pause = pauseAt('create');
  let isDead = false;
  const late = await addHost({
    async before(operation) {
      if (isDead) throw new Error('killed');
      await pause.before(operation);
    },
  });
  const creating = late.call('POST', '/volumes', { volume: { size: 1 } });
  await pause.reached;
  const [{ id }] = await volumes.all(store.reader());
  const rescuer = await addHost({ runtime: hurriedRuntime(100) });
  rescuer.service.start();
  await reach('volume', id, 'available');
  await assertTidy();
  await rescuer.stop();
  isDead = true;
  pause.resume();
  await creating;
  await until('the late disk exists', () => disks.stored().length === 2);
  (await addHost({ runtime: hurriedRuntime(100, 11 * minuteMs) })).service.start();
  await assertTidy();
});

test('races: a volume that is deleted by force while it is being created leaves no disk', async (t) => {
  const { addHost, act, store, assertTidy } = await openCluster(t);
  const pause = pauseAt('create');
  const creating = (await addHost({ before: pause.before })).ok('POST', '/volumes', { volume: { size: 1 } });
  await pause.reached;
  const [{ id }] = await volumes.all(store.reader());
  t.is((await act(id, { 'os-force_delete': null }, { token: 'admin' })).status, 202);
  pause.resume();
  await creating;
  await assertTidy();
  t.deepEqual(await volumes.all(store.reader()), []);
});

const operations = {
  clone: ({ id }) => ['POST', '/volumes', { volume: { source_volid: id } }],
  snapshot: ({ id }) => ['POST', '/snapshots', { snapshot: { volume_id: id } }],
  extend: ({ id }) => ['POST', `/volumes/${id}/action`, { 'os-extend': { new_size: 2 } }],
  revert: ({ id, snapshotId }) => ['POST', `/volumes/${id}/action`, { revert: { snapshot_id: snapshotId } }],
  backup: ({ id }) => ['POST', '/backups', { backup: { volume_id: id } }],
  delete: ({ id }) => ['DELETE', `/volumes/${id}?cascade=true`],
};

/** A transaction's own writes are covered one by one in test/network/transactions.test.ts. */
const writesPerDeath = 7;

for (const [name, requestOf] of Object.entries(operations))
  test(`host death: another host finishes or undoes "${name}", wherever it was cut off`, async (t) => {
    const { addHost, create, write, read, ok, disks, diskOf, assertTidy } = await openCluster(t);
    for (let writesMax = 1, writes = 2; writes > writesMax - writesPerDeath; writesMax += writesPerDeath) {
      const { id } = await create('volume', { size: 1 });
      await write(id, { 1: 1 });
      const snapshotId = (await create('snapshot', { volume_id: id })).id;
      writes = 0;
      const dying = await addHost({
        async before(operation) {
          if (operation !== 'get' && operation !== 'range') writes++;
          if (writes > writesMax) throw new Error('killed');
          await nextTick();
        },
      });
      await dying.call(...requestOf({ id, snapshotId }));
      await dying.stop();
      // Not earlier: what a host creates after it lost its job is freed ten minutes later.
      const rescuer = await addHost({ before() {}, runtime: hurriedRuntime(200) });
      rescuer.service.start();
      await assertTidy();
      for (const kind of ['backups', 'snapshots', 'volumes'])
        for (const found of (await ok('GET', `/${kind}/detail`))[kind]) {
          t.is(found.status, 'available', `${kind} after ${writesMax} writes`);
          if (kind === 'volumes') t.deepEqual(await read(found.id), { 1: 1 });
          if (kind === 'volumes')
            t.is((await disks.get(await diskOf(found.id))).sizeBytes, found.size * 2 ** 30);
          await ok('DELETE', `/${kind}/${found.id}`);
        }
      await until('all data is gone', () => disks.stored().length === 0);
      await rescuer.stop();
    }
  });

test('races: a transfer is accepted only after the clones of its former owner are made', async (t) => {
  const { addHost, create, ok, call, reach } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  const { before, reached, resume } = pauseAt('snapshot');
  const cloning = (await addHost({ before })).ok('POST', '/volumes', { volume: { source_volid: id } });
  await reached;
  const { transfer } = await ok('POST', '/volume-transfers', { transfer: { volume_id: id } });
  const [path, body] = [
    `/volume-transfers/${transfer.id}/accept`,
    { accept: { auth_key: transfer.auth_key } },
  ];
  const accept = async () => (await call('POST', path, body, { token: 'member:p2' })).status;
  t.is(await accept(), 400);
  resume();
  await reach('volume', (await cloning).volume.id, 'available');
  t.deepEqual([await accept(), await accept()], [202, 404]);
});
