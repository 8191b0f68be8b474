import test from 'ava';
import { nowText, withStoredServers } from './stored-servers.ts';

const setUp = async (t) => {
  const rig = await withStoredServers(t);
  const send = async (method, path, body?) =>
    (await rig.admin().ok(method, `/os-aggregates${path}`, body)).aggregate;
  const first = await send('POST', '', { aggregate: { name: 'a', availability_zone: 'z' } });
  await send('POST', '', { aggregate: { name: 'b' } });
  return { ...rig, send, first };
};
const action = 'POST /os-aggregates/1/action';

test('an aggregate has a unique name, a number that is never used again, and from 2.41 a UUID', async (t) => {
  const { admin, answers, journal, addedIn, send, first } = await setUp(t);
  const { uuid } = first;
  t.deepEqual(first, {
    id: 1,
    uuid,
    name: 'a',
    availability_zone: 'z',
    created_at: nowText,
    updated_at: null,
    deleted: false,
    deleted_at: null,
  });
  t.deepEqual(await send('GET', `/${uuid}`), { ...first, hosts: [], metadata: { availability_zone: 'z' } });
  t.deepEqual(await addedIn(41, '/os-aggregates'), { uuid });
  t.deepEqual(journal()[0], ['aggregate.create', uuid, { name: 'a' }]);
  const change = { aggregate: { name: 'c' } };
  t.like(await send('PUT', '/1', change), { name: 'c', availability_zone: 'z', updated_at: nowText });
  await answers(
    admin(),
    [409, 'POST /os-aggregates', change],
    [409, 'PUT /os-aggregates/2', change],
    [/400 .*needs 'name'/, 'PUT /os-aggregates/2', { aggregate: {} }],
    [200, 'DELETE /os-aggregates/2'],
    [404, 'GET /os-aggregates/2'],
    [501, 'POST /os-aggregates/1/images', { cache: [{ id: uuid }] }],
    [404, 'POST /os-aggregates/2/images', { cache: [{ id: uuid }] }],
  );
  t.deepEqual(journal(), [
    ['aggregate.update', '1', { change }],
    ['aggregate.delete', '2'],
  ]);
  t.like(await send('PUT', '/1', { aggregate: { availability_zone: null } }), {
    name: 'c',
    availability_zone: null,
  });
  t.is((await send('POST', '', { aggregate: { name: 'b' } })).id, 3);
});

test('a host joins an aggregate once, and keeps it from deletion until it leaves it or the cluster', async (t) => {
  const { cloud, admin, answers, send } = await setUp(t);
  const other = await cloud.addHost('another', { isIdle: true });
  const hostsAfter = async (name, host) => (await send('POST', '/1/action', { [name]: { host } })).hosts;
  t.deepEqual(await hostsAfter('add_host', 'one'), ['one']);
  const zones = (await admin().get('/os-availability-zone/detail')).availabilityZoneInfo;
  t.deepEqual(
    zones.map(({ zoneName, hosts }) => `${zoneName} ${Object.keys(hosts)}`),
    ['nova another', 'z one'],
  );
  await answers(
    admin(),
    [409, action, { add_host: { host: 'one' } }],
    [404, action, { remove_host: { host: 'another' } }],
    [/400 .*still has hosts/, 'DELETE /os-aggregates/1'],
  );
  t.deepEqual(await hostsAfter('add_host', 'another'), ['another', 'one']);
  t.deepEqual(await hostsAfter('remove_host', 'one'), ['another']);
  cloud.removeHost(other.id);
  await answers(admin(), [200, 'DELETE /os-aggregates/1']);
});

test('aggregates and their metadata are bounded, and a zone has a name without a colon', async (t) => {
  const { cloud, admin, answers } = await setUp(t);
  const set = (metadata) => ({ set_metadata: { metadata } });
  const many = Object.fromEntries(Array.from({ length: 127 }, (_, n) => [`k${n}`, 'v']));
  await answers(
    admin(),
    [200, action, set(many)],
    [/400 .*at most 128/, action, set({ more: 'v' })],
    [200, action, set({ more: 'v', k0: null })],
    [/400 .*empty/, action, set({ availability_zone: '' })],
    [/400 .*colon/, action, set({ availability_zone: 'a:b' })],
  );
  await cloud.tables
    .registers({ name: 'compute-fleet' })
    .change('fleet', 'fleet', (fleet) => ({ ...fleet, aggregates: Array(999).fill(fleet.aggregates[1]) }));
  await answers(
    admin(),
    [200, 'POST /os-aggregates', { aggregate: { name: 'x' } }],
    [/400 .*at most 1000/, 'POST /os-aggregates', { aggregate: { name: 'y' } }],
  );
});
