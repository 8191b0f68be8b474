/** Restored servers find hosts by themselves. */
import test from 'ava';
import { restoreCompute } from '../../agent/compute/restore/restore-records.ts';
import { RestoreDraft } from '../../agent/flow/restore-draft.ts';
import { fakeRuntime } from '../fake/http.ts';
import { createServer, showServer, startCloud, untilGone, untilStatus } from './cloud.ts';

test('restore: servers wait visibly for a host with room, whatever their old zone, and keep their state', async (t) => {
  const cloud = await startCloud(t);
  const old = await cloud.addHost('old', { hasFabric: true });
  const ids = [];
  const draft = new RestoreDraft(fakeRuntime());
  for (const wanted of ['running', 'stopped', 'running']) {
    const id = await createServer(old, cloud);
    await untilStatus(old, id, 'ACTIVE');
    draft.set('server', 'p1', id, {
      ...(await cloud.records.servers.get('p1', id)),
      wanted,
      availabilityZone: 'burnt',
    });
    ids.push(id);
  }
  const [running, stopped, unwanted] = ids;
  await old.kill();
  cloud.removeHost(old.id);

  const records = new Map(draft.list('server').map(({ row }) => [row.id, row]));
  const captureOf = (id) => ({ record: records.get(id), diskIds: ['root'] });
  for (const { server } of restoreCompute(draft, { captureOf })) {
    for (const { id, sizeBytes } of server.disks)
      await cloud.disks.create({ id, projectId: 'p1', sizeBytes });
    await cloud.records.servers.change('p1', server.id, () => server);
  }
  for (const { partitionKey, sortKey, row } of draft.list('server-by-host'))
    await cloud.records.byHost.put(partitionKey, sortKey, row);

  const first = await cloud.addHost('first', {
    hasFabric: true,
    capacity: { vcpus: 8, memoryMiB: 64, diskGiB: 100 },
  });
  await cloud.fastForwardUntil('no room', async () => (await showServer(first, running)).status === 'ERROR');
  t.regex((await showServer(first, running)).fault.message, /lack memory.*restored.*as soon as/);
  const capture = await first.rewind.captures.captureServer(running, 'backup', { quiesce: true });
  t.is(Object.keys(capture.disks).length, 1, 'a waiting server can be backed up');
  await first.call('DELETE', `/v2.1/servers/${unwanted}`);
  await cloud.fastForwardUntil(
    'the deletion',
    async () => !(await cloud.records.servers.get('p1', unwanted)),
  );
  await untilGone(first, unwanted);

  const second = await cloud.addHost('second', { hasFabric: true });
  for (const [id, status] of [
    [running, 'ACTIVE'],
    [stopped, 'SHUTOFF'],
  ])
    await cloud.fastForwardUntil(status, async () => (await showServer(first, id)).status === status);
  t.is(second.hypervisor.disk.get(running).power, 'running');
  t.like(await second.network.ports.ofDevice(running), [{ hostId: second.id }]);
});
