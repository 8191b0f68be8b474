/** Hosts that answer and have their rows, but have lost their chunks. */
import test from 'ava';
import type { HostState } from '../../../agent/cluster/host-state.ts';
import { chunksBeside } from '../../../agent/cluster/loss/spare.ts';
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import { runSeed } from '../scenario.ts';
import { runCloud } from './cloud.ts';
import { buildSite } from './prepare.ts';
import { admin } from './site.ts';
import { chunkBytesOf } from './storage.ts';

test('failed disks: without chunk disks on two hosts of three, health is red and the third stays', async (t) => {
  const direct = async (cloud) => {
    const site = await buildSite(cloud, 'a', [{}, {}, {}]);
    cloud.site = site;
    const [first, second, third] = site.boxes.toSorted((a, b) => a.name.localeCompare(b.name));
    const operate = (method, path, body?) => site.operate(method, path, body, { box: first });
    const [{ id }] = (await site.call(admin, 'GET', '/identity/v3/projects?name=admin')).json.projects;
    const container = `/object-store/v1/AUTH_${id}/plain`;
    await site.call(admin, 'PUT', container);
    const content = () => Array.from({ length: 30_000 }, () => cloud.world.random.int(1e9)).join();
    const upload = async () => (await site.call(admin, 'PUT', `${container}/key`, content())).status;
    const failDisk = async (box) => {
      box.chunkDirectories[0].retire('EIO while writing');
      await cloud.sleep(10 * secondMs);
    };
    t.is(await upload(), 201);
    await failDisk(first);
    t.is((await site.health(first)).status, 'yellow');
    const { state } = (await operate('GET', '/repair')).json.hosts.find(({ name }) => name === first.name);
    t.true(Math.abs(state.bytesLeft / chunkBytesOf(third) - 1) < 0.1, `${state.bytesLeft} bytes to fetch`);
    await failDisk(second);
    t.is(await upload(), 503);
    const { status, details } = await site.health(first);
    t.like({ status, ...details[0] }, { status: 'red', code: 'QUORUM_LOST', reason: 'CHUNK_DISKS_LOST' });

    const path = `/hosts/${third.name}`;
    const told = /^Only a3 and a1, a2 may have the last acknowledged .* chunks are missing on a1, a2$/;
    t.regex((await operate('GET', path)).json.host.removalCosts[0], told);
    const refused = await operate('DELETE', `${path}?abandonServers=true`);
    t.is(refused.status, 409);
    t.regex(refused.json.error.message, /Replace failed disks/);

    await operate('PATCH', path, { expiresInSeconds: 10 });
    await cloud.sleep(30 * secondMs);
    // It has left the layout by now, and keeps what the others could not take.
    t.is((await operate('DELETE', `${path}?abandonServers=true`)).status, 409);
    t.is((await operate('DELETE', `${path}?force=true`)).status, 204);
  };
  const { violation } = await runSeed({ name: 'failed disks', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
});

test('failed disks: a repair holds up a removal only while the host may have the last copy', (t) => {
  const [leaving, other] = ['leaving', 'other'] as [HostId, HostId];
  const well = { directoriesRetired: [], chunksQueued: 0, chunksDamaged: 0 };
  const shared = { kind: 'partition', of: '1', hosts: [leaving, other], toWork: 2, toKeep: 1 } as const;
  /** While the leaving host answers, and while it does not. */
  const lacks = (change: object): boolean[] =>
    [well, undefined].map((own) => {
      const states = new Map([
        [leaving, own],
        [other, { ...well, ...change }],
      ]);
      return chunksBeside([shared], states as unknown as Map<HostId, HostState>, leaving).lacks(other);
    });
  t.deepEqual(lacks({ chunksQueued: 9 }), [false, false]);
  t.deepEqual(lacks({ directoriesRetired: ['/a: EIO'] }), [false, false]);
  t.deepEqual(lacks({ directoriesRetired: ['/a: EIO'], chunksQueued: 9 }), [true, true]);
  t.deepEqual(lacks({ hasChunkDisk: false }), [true, true]);
  t.deepEqual(lacks({ waits: { repair: { unspared: 1, alone: 0 } } }), [true, false]);
  t.deepEqual(lacks({ waits: { repair: { unspared: 0, alone: 1 } } }), [false, true]);
});
