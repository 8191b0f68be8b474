import test from 'ava';
import { openMigrationLog } from '../../../agent/compute/move/migration-log.ts';
import { aFlavor } from '../samples.ts';
import { nowMs, nowText, withStoredServers } from './stored-servers.ts';

const setUp = async (t) => {
  const rig = await withStoredServers(t);
  const log = openMigrationLog({ tables: rig.cloud.tables, runtime: rig.runtime });
  let id = nowMs * 1_000;
  const moving = async (kind, phase, more = {}) => {
    const server = await rig.store({
      move: { id: ++id, kind, phase, source: 'from', target: rig.host.id, epoch: 1, ...more },
    });
    await log.begin(server);
    return server;
  };
  const list = async (query = '', minor = 93) =>
    (await rig.admin(minor).get(`/os-migrations?${query}`)).migrations;
  return { ...rig, log, moving, list };
};
const pathOf = ({ id, move }) => `/servers/${id}/migrations/${move.id}`;

test("a migration has Nova's status for each phase, and after its end even if that was not logged", async (t) => {
  const { store, admin, log, moving, list } = await setUp(t);
  for (const [kind, migration_type, done, phases] of [
    [
      'live',
      'live-migration',
      'completed',
      { preparing: 'preparing', copying: 'running', arriving: 'running' },
    ],
    [
      'cold',
      'migration',
      'confirmed',
      { preparing: 'migrating', copying: 'migrating', arriving: 'post-migrating', verifying: 'finished' },
    ],
    ['evacuation', 'evacuation', 'done', { preparing: 'accepted', arriving: 'pre-migrating' }],
  ]) {
    for (const [phase, status] of Object.entries(phases)) {
      await moving(kind, phase);
      const [view] = await list('limit=1');
      t.deepEqual(
        [view.status, view.migration_type, 'links' in view],
        [status, migration_type, kind === 'live'],
      );
    }
    const server = await moving(kind, 'arriving');
    for (const [epoch, status] of ['error', done].entries()) {
      await store({ ...server, epoch, move: { ...server.move, id: 1 } });
      t.like(await list('limit=1'), [{ status, links: undefined }]);
    }
    await store({ ...server, epoch: 1, host: null });
    await admin().ok('DELETE', `/servers/${server.id}`);
    t.like(await list('limit=1'), [{ status: done }]);
  }
  const resize = { from: { flavor: aFlavor }, to: { flavor: { id: '1e3' } } };
  const { move } = await moving('cold', 'arriving', { outcome: 'reverted', resize, target: null });
  t.like(await list('limit=1'), [
    {
      status: 'reverting',
      migration_type: 'resize',
      old_instance_type_id: 42,
      new_instance_type_id: null,
      dest_host: null,
    },
  ]);
  await log.end(move, 'reverted');
  t.like(await list('limit=1'), [{ status: 'reverted' }]);
});

test('migrations are filtered, and from 2.59 paged', async (t) => {
  const { host, admin, answers, addedIn, moving, list } = await setUp(t);
  await moving('cold', 'copying', { source: host.id, target: 'to' });
  const live = await moving('live', 'copying');
  const [{ uuid, dest_host, created_at }] = await list();
  t.deepEqual([dest_host, created_at], ['127.0.0.1', nowText]);
  const links = ['self', 'bookmark'].map((rel) => ({ rel, href: `${host.url}/compute/v2.1${pathOf(live)}` }));
  t.deepEqual(await addedIn(23, '/os-migrations'), { migration_type: 'live-migration', links });
  t.deepEqual(await addedIn(59, '/os-migrations'), { uuid });
  t.deepEqual(await addedIn(80, '/os-migrations'), { user_id: 'u-p1', project_id: 'p1' });
  for (const [query, sources, minor = 59] of [
    ['host=from', 'from'],
    ['host=to', 'one'],
    ['status=migrating', 'one'],
    ['status=migrating&source_compute=from', ''],
    ['user_id=x', 'from,one'],
    ['user_id=x', '', 80],
    [`marker=${uuid}`, 'one'],
    ['changes-since=2030-01-01', ''],
    ['changes-since=2030-01-01&limit=1', 'from,one', 58],
  ])
    t.is((await list(query, minor)).map((one) => one.source_compute).join(), sources, query);
  t.true((await admin(59).get('/os-migrations?limit=1')).migrations_links[0].href.endsWith(`marker=${uuid}`));
  await answers(admin(), [400, 'GET /os-migrations?marker=x']);
});

test("a server's own route shows, completes and aborts only its live migration, while that leaves its source", async (t) => {
  const { host, admin, answers, journal, moving, store } = await setUp(t);
  const own = { source: host.id, target: 'to' };
  const [copying, preparing] = [await moving('live', 'copying', own), await moving('live', 'preparing')];
  const [cold, arriving, earlier] = [
    await moving('cold', 'copying'),
    await moving('live', 'arriving'),
    await moving('live', 'copying'),
  ];
  await store({ ...earlier, move: copying.move });
  t.like((await admin().get(pathOf(copying))).migration, {
    server_uuid: copying.id,
    memory_total_bytes: 3,
    memory_processed_bytes: 1,
  });
  t.like((await admin().get(pathOf(preparing))).migration, {
    memory_total_bytes: null,
    memory_processed_bytes: null,
    memory_remaining_bytes: null,
  });
  t.deepEqual(await admin().get(`/servers/${cold.id}/migrations`), { migrations: [] });
  const foreign = pathOf({ ...copying, move: preparing.move });
  const force = { force_complete: null };
  for (const server of [cold, arriving, earlier])
    await answers(admin(), [/400 .*not a live migration/, `DELETE ${pathOf(server)}`]);
  await answers(
    admin(),
    [404, `GET ${foreign}`],
    [404, `DELETE ${foreign}`],
    [404, `DELETE ${pathOf(copying)}.0`],
    [400, `POST ${pathOf(preparing)}/action`, force],
  );
  const powers = [];
  host.hypervisor.setPower = async (_id, power) => void powers.push(power);
  await answers(admin(), [202, `POST ${pathOf(copying)}/action`, force], [202, `DELETE ${pathOf(copying)}`]);
  t.deepEqual(powers, ['paused']);
  t.like(journal(), [
    ['server.completeMigration', copying.id],
    ['server.move'],
    ['server.abortMigration', copying.id],
  ]);
});
