import test from 'ava';
import { newUuid } from '../../proto/ids.ts';
import { storageHost } from '../fake/storage-host.ts';
import { caller, openCluster } from './serve.ts';

test('a nearly full cluster refuses whatever adds a disk or a copy, also to Compute, and deletes', async (t) => {
  const { create, call, service, others, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  const snapshot = await create('snapshot', { volume_id: id });
  const backup = await create('backup', { volume_id: id });
  others.push(storageHost('a', 10), storageHost('b', 10));
  for (const [path, body] of [
    ['/volumes', { volume: { size: 1 } }],
    ['/volumes', { volume: { snapshot_id: snapshot.id } }],
    ['/snapshots', { snapshot: { volume_id: id } }],
    ['/backups', { backup: { volume_id: id } }],
    [`/backups/${backup.id}/restore`, { restore: {} }],
    [`/volumes/${id}/action`, { 'os-extend': { new_size: 2 } }],
  ])
    t.is((await call('POST', path, body)).status, 507, path);
  for (const attempt of [
    () => service.check(caller, [{ source: { kind: 'blank' }, sizeGib: 1 }]),
    () => service.createSnapshot(caller, { id: newUuid(), volumeId: id, name: 's' }),
    () => service.proxy.volumes.create(caller, { sizeGib: 1 }),
    () => service.proxy.snapshots.create(caller, { volumeId: id }),
  ])
    await t.throwsAsync(attempt, { code: 'DISK_FULL' });
  for (const path of [`/backups/${backup.id}`, `/snapshots/${snapshot.id}`, `/volumes/${id}`])
    t.is((await call('DELETE', path)).status, 202);
  await assertTidy();
});

test("a backup counts against the project's object bytes, and one that does not fit leaves nothing", async (t) => {
  const { create, ok, reach, write, swift, assertTidy } = await openCluster(t);
  const { id } = await create('volume', { size: 1 });
  await write(id, { 0: 1 });
  await swift.call('POST', '', { token: 'admin', headers: { 'X-Account-Quota-Bytes': '10' } });
  const { backup } = await ok('POST', '/backups', { backup: { volume_id: id } });
  t.regex((await reach('backup', backup.id, 'error')).fail_reason, /exceeds quota/);
  await assertTidy();
});
