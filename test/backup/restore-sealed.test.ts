/** Restoring from a backup into a new sealed project. */
import test from 'ava';
import { startSealedRestore } from '../../agent/backup/restore/running/start-sealed.ts';
import { signal } from './archive/rig.ts';
import { itemOf, openSealedRig } from './sealed-rig.ts';

test('chosen servers come back sealed with their addresses, whatever the quota, and only once', async (t) => {
  const rig = await openSealedRig(t);
  const { db, neutron, hosts, home } = rig;
  const { id, startedAtMs } = await rig.backUp();
  await rig.writeAll(db.id, 'later');
  await rig.anyApi('PUT', '/compute/v2.1/os-quota-class-sets/default', { quota_class_set: { instances: 0 } });
  const [{ parts }] = hosts;
  const request = {
    id: crypto.randomUUID(),
    subject: { id: 'p1', name: 'p1', projectId: 'p1' },
    as: 'check',
    userId: 'u',
    backup: { targetId: home.target.id, clusterId: 'c1', id, atMs: startedAtMs },
    sealed: { listedIn: 'checks', purpose: 'check', serverIds: [db.id] },
  };
  const { projectId } = await startSealedRestore(parts, request);
  const done = await rig.ended(request.id, 'admin:p0');
  t.like(done, { status: 'succeeded', sealedAs: 'check' });
  t.regex(itemOf(done, 'network', 'lan').notes.join(), /is a private one now/);
  t.like(await rig.serversOf(projectId), [{ name: 'db', guestUuid: db.id, wanted: 'running' }]);
  t.deepEqual(await rig.wordsOf(projectId), ['saved', 'saved']);
  const copied = await rig.addressesOf(projectId);
  t.deepEqual(
    copied,
    (await rig.addressesOf('p1')).filter((text) => !text.endsWith('10.9.0.77')),
  );
  t.like(await neutron('GET', '/routers', undefined, `member:${projectId}`), {
    routers: [{ external_gateway_info: null }],
  });
  t.is((await rig.call('GET', `/restores/${request.id}`)).status, 404);

  await parts.sealedProjects.remove(projectId, signal);
  t.like(await startSealedRestore(parts, request), { projectId, end: { status: 'succeeded' } });
  t.deepEqual([await rig.ownedBy(projectId), rig.stagedDisks()], [[], []]);
});

test("a standby's test is incomplete if the backup has missed a bucket of its project", async (t) => {
  const rig = await openSealedRig(t);
  const warnings = ['p1', 'p2'].map((id) => `Cannot back up bucket "of-${id}" of project ${id}`);
  const { id, startedAtMs } = await rig.backUp({ facts: { warnings } });
  const started = await startSealedRestore(rig.hosts[0].parts, {
    subject: { id: 'p1', name: 'p1', projectId: 'p1' },
    as: 'test',
    userId: 'u',
    backup: { targetId: rig.home.target.id, clusterId: 'c1', id, atMs: startedAtMs },
    sealed: { listedIn: 'standby', purpose: 'standby test' },
  });
  const { status, result } = await rig.ended(started.id, 'admin:p0');
  t.deepEqual(
    [status, result.missing],
    ['incomplete', ['bucket of-p1: The backup could not take all of it.']],
  );
});
