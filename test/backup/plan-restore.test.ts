/** The repairs of a restore, on records that were read at different times. */

import test from 'ava';
import { restoredRole } from '../../agent/backup/archive/lineage.ts';
import { planRestore } from '../../agent/backup/restore/empty/plan-restore.ts';
import { restoreSettings, restoreTargets } from '../../agent/backup/restore/empty/restore-settings.ts';
import { chooseBackup, originText } from '../../agent/backup/restore/source/choose-backup.ts';
import { balancers, treeOf } from '../../agent/balancer/collections.ts';
import { RestoreDraft } from '../../agent/flow/restore-draft.ts';
import { openGarbage } from '../../agent/image/garbage.ts';
import { claimAddress } from '../../agent/network/address/allocator.ts';
import { getNetwork } from '../../agent/network/model/access.ts';
import { floatingIps, networks, ports } from '../../agent/network/model/collections.ts';
import { systemRuntime } from '../../agent/runtime/system/runtime.ts';
import { shardOf } from '../../agent/table/transaction/keys.ts';
import { volumes } from '../../agent/volume/model/collections.ts';
import { newestFormat } from '../../proto/format.ts';

const runtime = systemRuntime({ level: 'error' });
const disk = { projectId: 'p', sizeBytes: 4096, root: { map: null, base: null } };
const root = (id, more = {}) => ({
  id,
  role: 'root',
  storage: 'replicated',
  state: 'attached',
  origin: { kind: 'blank' },
  ...more,
});
const attached = (volumeId) => ({
  id: `disk-${volumeId}`,
  role: 'data',
  storage: 'volume',
  state: 'attached',
  volumeId,
  attachmentId: `at-${volumeId}`,
  device: '/dev/vdb',
});
const server = (id, more = {}) => ({
  ...{
    id,
    name: id,
    projectId: 'p',
    host: 'old',
    epoch: 1,
    leaseTerm: 4,
    flavor: { diskGiB: 1 },
    image: { id: 'i' },
  },
  ...{ wanted: 'running', vmState: 'active', taskState: null, disks: [root(`${id}-root`)], ...more },
});
const volume = (id, more = {}) => ({
  id,
  projectId: 'p',
  sizeGib: 200,
  typeId: 't',
  diskId: `disk-${id}`,
  state: null,
  attachment: null,
  transfer: null,
  ...more,
});
const port = (id, address, more = {}) => ({
  ...{
    id,
    projectId: 'p',
    createdAtMs: 1,
    networkId: 'net',
    macAddress: `fa:16:3e:00:00:${address}`,
    securityGroupIds: [],
  },
  ...{
    fixedIps: [{ subnetId: 'sub', address: `10.0.0.${address}` }],
    deviceId: '',
    deviceOwner: '',
    hostId: 'old',
    ...more,
  },
});

/** Servers and volumes have their data, unless `lacks` names them. */
const restore = async ({
  servers = [],
  volumes = [],
  network = {},
  rows = [],
  lacks = [],
  loneSnapshots = [],
  keepsStopped = false,
}) => {
  const draft = new RestoreDraft(runtime);
  for (const each of servers) draft.set('server', 'p', each.id, each);
  for (const each of volumes) draft.set('block-storage.volume', shardOf(each.id), each.id, each);
  for (const [kind, records] of Object.entries(network))
    for (const each of records)
      draft.set(`network.${kind}`, shardOf(each.id), each.id, { projectId: 'p', ...each });
  for (const row of rows) draft.set(...row);
  const saved = (list, item) =>
    new Map(list.filter(({ id }) => !lacks.includes(id)).map((each) => [each.id, item(each)]));
  const ownDisks = ({ disks = [root('root')] }) =>
    disks.filter(({ storage }) => storage !== 'volume').map(({ id }) => ({ id, disk }));
  const captured = {
    servers: saved(servers, (record) => ({ record, disks: ownDisks(record) })),
    volumes: saved(volumes, (each) => ({
      volume: each,
      disk: { id: each.diskId, disk },
      snapshots: [],
      serverId: null,
    })),
    loneSnapshots,
    hasBucket: () => false,
  };
  const plan = await planRestore(draft, captured, keepsStopped);
  const noted = (kind) =>
    draft.notes
      .filter((note) => note.kind === kind)
      .map(({ id }) => id)
      .sort();
  return { draft, plan, noted, serverOf: (id) => draft.get('server', 'p', id) };
};

test('restore: lone snapshots of one disk are adopted together, with the chunks of each', async (t) => {
  const [older, newer, deleted] = ['older', 'newer', 'deleted'].map((id, createdAtMs) => ({
    ...volume(id),
    createdAtMs,
    volumeId: 'gone',
    ref: { diskId: 'shared', snapshotId: id },
  }));
  const { plan, noted } = await restore({
    rows: [older, newer].map((each) => ['block-storage.snapshot', shardOf(each.id), each.id, each]),
    loneSnapshots: [deleted, newer, older].map((record) => ({ record, disk })),
  });
  const snapshots = [older, newer].map(({ id }) => ({ id, disk }));
  t.deepEqual(plan.disks, [
    { id: 'shared', ownerId: 'older', otherOwnerIds: ['newer'], current: null, snapshots },
  ]);
  t.deepEqual(noted('missing'), []);
});

test('restore: servers wait for a new host in the state that they had, without their old work', async (t) => {
  const move = { id: 1, kind: 'live', phase: 'copying', source: 'old', target: 'other', epoch: 2 };
  const servers = [
    server('moving', { move, taskState: 'migrating', reservedEpoch: 2 }),
    server('stopped', { wanted: 'stopped', vmState: 'stopped' }),
    server('suspended', { wanted: 'stopped', mode: 'suspended' }),
    server('shelved', { wanted: 'stopped', vmState: 'stopped', mode: 'shelved', host: null }),
    server('first-format', { disks: undefined }),
    server('deleted', { wanted: 'deleted' }),
    server('building', { vmState: 'building' }),
    server('lacking'),
  ];
  const { draft, plan, noted, serverOf } = await restore({
    servers,
    lacks: ['building', 'lacking', 'deleted'],
  });
  const waiting = {
    host: 'backup',
    leaseTerm: undefined,
    move: { kind: 'evacuation', phase: 'preparing', target: null },
  };
  t.like(serverOf('moving'), { ...waiting, wanted: 'running', reservedEpoch: 3 });
  t.like(serverOf('stopped'), { ...waiting, wanted: 'stopped' });
  t.like(serverOf('suspended'), { ...waiting, vmState: 'stopped', mode: undefined });
  t.like(serverOf('shelved'), { host: null, mode: 'shelved', move: undefined });
  t.like(serverOf('lacking'), {
    host: null,
    vmState: 'error',
    fault: { message: 'The backup lacks its root disk.' },
  });
  const [converted] = serverOf('first-format').disks;
  t.like(converted, { storage: 'replicated', state: 'attached', serial: 'root' });
  t.deepEqual(
    plan.disks.map(({ id }) => id),
    ['moving-root', 'stopped-root', 'suspended-root', 'shelved-root', converted.id],
  );
  t.is(draft.list('server-index').length, 6);
  t.is(draft.list('server-by-host').length, 4);
  t.deepEqual(noted('missing'), ['building', 'lacking', 'suspended']);
  t.like((await restore({ servers, keepsStopped: true })).serverOf('moving'), { wanted: 'stopped' });
});

test('restore: a volume is attached where a server lists it and nowhere else, and counts beyond its quota', async (t) => {
  const elsewhere = { id: 'x', owner: 'compute', serverId: 'gone', status: 'attached' };
  const many = Array.from({ length: 60 }, (_, index) => volume(`v${index}`));
  const { draft, noted, serverOf } = await restore({
    servers: [
      server('a', { disks: [root('r'), ...['kept', 'gone', 'empty'].map(attached)] }),
      server('b', { disks: [root('s'), attached('kept')] }),
    ],
    volumes: [
      volume('kept'),
      volume('stray', { attachment: elsewhere }),
      volume('empty'),
      volume('busy', { state: 'extending' }),
      ...many,
    ],
    lacks: ['empty'],
  });
  const tx = draft.transaction('block-storage');
  t.deepEqual(
    [serverOf('a'), serverOf('b')].map(({ disks }) => disks.map(({ id }) => id)),
    [['r', 'disk-kept'], ['s']],
  );
  t.like(await volumes.find(tx, 'server', 'a'), [
    { id: 'kept', attachment: { id: 'at-kept', status: 'attached' } },
  ]);
  t.like(await volumes.get(tx, 'stray'), { attachment: null });
  t.like(await volumes.get(tx, 'empty'), { state: 'error', diskId: null });
  t.like(await volumes.get(tx, 'busy'), { state: null });
  t.is(await tx.get(['usage', 'p', 'gigabytes']), 64 * 200);
  t.deepEqual(noted('repaired'), ['a', 'a', 'b', 'busy', 'kept', 'stray']);
});

test('restore: ports are unbound, keep their addresses, and lose what is gone', async (t) => {
  const ofServer = (deviceId, deleteOnRelease) => ({
    deviceId,
    deviceOwner: 'compute:nova',
    deleteOnRelease,
  });
  const rules = [
    { portId: 'own', portProjectId: 'p', fixedAddress: '10.0.0.11' },
    { portId: 'made', portProjectId: 'p', fixedAddress: '10.0.0.12' },
  ];
  const association = { portId: 'made', routerId: 'router', fixedAddress: '10.0.0.12' };
  const { draft, noted } = await restore({
    servers: [server('a')],
    network: {
      network: [{ id: 'net', segment: { type: 'vxlan', vni: 7 }, subnetIds: ['deleted'] }],
      subnet: [
        { id: 'sub', networkId: 'net', subnetPoolId: null },
        { id: 'orphan', networkId: 'none' },
      ],
      router: [{ id: 'router', gateway: { portId: 'none' } }],
      floatingip: [
        { id: 'ip', externalPortId: 'external', association },
        {
          id: 'forwarded',
          externalPortId: 'external',
          association: null,
          forwarding: { routerId: 'router', rules },
        },
      ],
      port: [
        port('own', 11, { ...ofServer('a', true), securityGroupIds: ['deleted'] }),
        port('made', 12, ofServer('gone', true)),
        port('given', 13, ofServer('gone', false)),
        port('older', 11, { createdAtMs: 0, macAddress: 'fa:16:3e:00:00:99' }),
        port('snat', 14, { deviceOwner: 'network:floatingip_agent_gateway' }),
        port('external', 15, { deviceOwner: 'network:floatingip', deviceId: 'ip' }),
      ],
    },
  });
  const tx = draft.transaction('network');
  t.like(await ports.find(tx, 'server', 'a'), [{ id: 'own', hostId: null }]);
  t.deepEqual((await ports.get(tx, 'own')).securityGroupIds, []);
  t.deepEqual((await ports.get(tx, 'older')).fixedIps, []);
  t.like(await ports.get(tx, 'given'), { deviceId: '' });
  t.like(await floatingIps.get(tx, 'ip'), { association: null });
  t.deepEqual((await floatingIps.find(tx, 'forwardsTo', 'p'))[0].forwarding.rules, rules.slice(0, 1));
  t.deepEqual((await networks.get(tx, 'net')).subnetIds, ['sub']);
  t.is(await tx.get(['usage', 'p', 'port']), 4);
  await t.throwsAsync(claimAddress(tx, { subnetId: 'sub', address: '10.0.0.11' }), { code: 'CONFLICT' });
  for (const address of ['10.0.0.12', '10.0.0.14']) await claimAddress(tx, { subnetId: 'sub', address });
  t.deepEqual(noted('repaired'), [
    'forwarded',
    'given',
    'ip',
    'made',
    'net',
    'older',
    'orphan',
    'own',
    'router',
  ]);
});

test('restore: RBAC policies give access again, unless their network no longer agrees', async (t) => {
  const policy = (id, target, more = {}) => ({
    id,
    target,
    networkId: 'net',
    action: 'access_as_shared',
    createdAtMs: 2,
    ...more,
  });
  const { draft, noted } = await restore({
    network: {
      network: [{ id: 'net', segment: { type: 'vxlan', vni: 7 }, subnetIds: [] }],
      rbac_policy: [
        policy('kept', 'q'),
        policy('older', 'q', { createdAtMs: 1 }),
        policy('internal', 'r', { action: 'access_as_external' }),
        policy('orphan', 'r', { networkId: 'none' }),
      ],
    },
  });
  const tx = draft.transaction('network');
  await getNetwork(tx, { projectId: 'q', isAdmin: false }, 'net');
  await t.throwsAsync(getNetwork(tx, { projectId: 'r', isAdmin: false }, 'net'), { code: 'NOT_FOUND' });
  t.is(await tx.get(['usage', 'p', 'rbac_policy']), 1);
  t.deepEqual(noted('repaired'), ['internal', 'net', 'older', 'orphan']);
});

test('restore: a load balancer keeps the parts that fit together, and its port is free without it', async (t) => {
  const vip = (portId, last) => ({ portId, networkId: 'net', subnetId: 'sub', address: `10.0.0.${last}` });
  const balancer = (id, ...place) => ({ id, revision: 2, vip: vip(...place), memberSubnets: [] });
  const part = (id, more, balancerId = 'lb') => ({ id, balancerId, changedIn: 1, createdAtMs: 1, ...more });
  const { draft, noted } = await restore({
    network: {
      network: [{ id: 'net', segment: { type: 'vxlan', vni: 7 }, subnetIds: ['sub'] }],
      subnet: [{ id: 'sub', networkId: 'net', subnetPoolId: null }],
      port: [
        port('vip', 11, { balancerId: 'lb' }),
        port('left', 12, { balancerId: 'gone', deviceId: 'lb-gone' }),
      ],
      loadbalancer: [balancer('lb', 'vip', 11), balancer('portless', 'none', 13)],
      pool: [
        part('pool', { changedIn: 7, members: [{ subnetId: 'sub' }, { subnetId: 'deleted' }] }),
        part('stray', { members: [] }, 'portless'),
      ],
      listener: [
        part('web', { port: 80, poolId: 'deleted' }),
        part('replaced', { port: 80, poolId: null, createdAtMs: 0 }),
      ],
      healthmonitor: [part('check', { poolId: 'pool' }), part('unused', { poolId: 'stray' })],
    },
  });
  const tx = draft.transaction('network');
  const [kept] = await balancers.find(tx, 'network', 'net');
  t.like(await treeOf(tx, kept), {
    balancer: { revision: 8, memberSubnets: [{ subnetId: 'sub' }] },
    pools: [{ members: [{ subnetId: 'sub' }] }],
    listeners: [{ id: 'web', poolId: null }],
    monitors: [{ id: 'check' }],
  });
  t.is(await tx.get(['usage', 'p', 'member']), 1);
  t.like(await ports.get(tx, 'left'), { deviceId: '', balancerId: null });
  t.deepEqual(noted('repaired'), ['left', 'pool', 'portless', 'replaced', 'stray', 'unused', 'web']);
});

test('restore: identity gets its indexes, and nothing is left of a deleted user', async (t) => {
  const named = (kind, scope, id, name = id) => [
    `identity.${kind}`,
    scope,
    id,
    { tag: 't', row: { id, name, [kind === 'user' ? 'domainId' : 'userId']: scope } },
  ];
  const { draft } = await restore({
    rows: [
      ...[
        named('domain', '', 'd'),
        named('role', '', 'r'),
        named('user', 'd', 'u', 'Nemo'),
        named('application_credential', 'gone', 'c'),
      ],
      ...['u', 'gone'].map((user) => ['identity.grant', user, 'domain/d/r/inherited', { given: true }]),
      ...['u', 'gone'].map((userId) => [
        'identity.credential',
        `of-${userId}`,
        '',
        { id: `of-${userId}`, userId },
      ]),
    ],
  });
  const keys = (table) =>
    draft.list(`identity.${table}`).map(({ partitionKey, sortKey }) => `${partitionKey} ${sortKey}`);
  t.deepEqual(['user-name', 'grant', 'grant-on', 'credential-of', 'application_credential'].map(keys), [
    ['d nemo'],
    ['u domain/d/r/inherited'],
    ['domain/d u/r/inherited'],
    ['u of-u'],
    [],
  ]);
});

test('restore: deleting a restored image leaves its data in an outside store alone', async (t) => {
  const image = (id, store) => [
    'image',
    'image',
    id,
    {
      id,
      status: 'active',
      data: { bytes: 3 },
      locations: [{ store, key: `${id}.u` }],
      garbage: [{ store, key: 'old' }],
    },
  ];
  const { draft, noted } = await restore({ rows: [image('outside', 'swift'), image('emptied', 'cluster')] });
  t.deepEqual([noted('missing'), noted('repaired')], [['outside'], ['emptied']]);
  const deleted = [];
  const stores = { get: () => ({ delete: async (key) => deleted.push(key) }) };
  const garbage = openGarbage({
    stores,
    images: { change: async () => {} },
    usedIds: { retire: async () => {} },
  });
  await garbage.collect({ ...draft.get('image', 'image', 'outside'), status: 'deleted' }, [
    { store: 'swift', key: 'own' },
  ]);
  t.deepEqual(deleted, ['own']);
});

test('restore: targets are paused, and settings that reach the old site are withheld', (t) => {
  const draft = new RestoreDraft(runtime);
  const values = { webhooks: [{ name: 'hook' }], tls: { names: ['a'], keyFile: '/key' }, tokenSeconds: 5 };
  for (const [name, value] of Object.entries(values)) draft.set('settings', '', name, value);
  t.deepEqual(restoreSettings(draft, {}), {
    applied: { tls: { names: ['a'] }, tokenSeconds: 5 },
    withheld: { webhooks: [{ name: 'hook' }], 'tls.keyFile': '/key' },
  });
  draft.set('backup-target', 'target', 'offsite', {
    id: 'old',
    name: 'offsite',
    url: 's3://b/p/',
    key: 'k',
    endpoint: 'old',
    isPaused: false,
  });
  restoreTargets(draft, { url: 's3://b/p', key: 'k', endpoint: 'new' });
  t.like(draft.get('backup-target', 'target', 'offsite'), { endpoint: 'new', isPaused: true });
});

test('restore: the newest backup is chosen only where that is not a guess', (t) => {
  const backup = (clusterId, atMs, more = {}) => ({
    id: `${clusterId}${atMs}`,
    clusterId,
    startedAtMs: atMs,
    endedAtMs: atMs,
    format: 7,
    keys: { dataKeys: ['k'] },
    ...more,
  });
  const choose = (backups, choice = {}, unreadable = []) => chooseBackup({ backups, unreadable }, choice).id;
  const of = (sequence, role = 'production', ...ancestors) => ({ lineage: { sequence, role, ancestors } });
  const from = (clusterId, sequence, atMs) => ({ clusterId, sequence, atMs, backupId: clusterId + atMs });
  const asks = (backups, message = /--from-cluster/) => t.throws(() => choose(backups), { message });
  // The clocks run backwards here.
  const real = [backup('a', 9), backup('a', 8, of(1)), backup('a', 7, of(2))];
  const successor = backup('b', 3, of(1, 'production', from('a', 2, 7)));
  t.is(choose(real), 'a7');
  t.is(choose([...real, successor]), 'b3');
  t.is(
    choose([...real, successor, backup('c', 1, of(1, 'production', from('b', 1, 3), from('a', 2, 7)))]),
    'c1',
  );
  t.is(choose([backup('a', 9), backup('b', 1, of(1, 'production', from('a', 0, 9)))]), 'b1');
  asks([...real, backup('b', 99, of(1, 'production', from('a', 1, 8)))]);
  asks([...real, successor, backup('twin', 99, of(5, 'production', from('a', 2, 7)))]);
  asks([...real, backup('b', 99, of(1, 'drill', from('a', 2, 7)))], /a drill restored from a7/);
  asks([...real, backup('b', 99, of(1, 'unknown', from('a', 2, 7)))]);
  t.regex(originText(successor, {}), /from backup a7.*--from-cluster a\.$/);
  t.is(originText(successor, { cluster: 'b' }) ?? originText(real[2], {}), undefined);
  asks([backup('restored', 3), backup('a', 2), backup('a', 1)]);
  const both = [backup('a', 3), backup('drill', 2), backup('a', 1)];
  t.throws(() => choose(both), { message: /Several clusters/ });
  t.throws(() => choose([backup('a', 2), backup('b', 1, { keys: { dataKeys: ['other'] } })]), {
    message: /Several clusters/,
  });
  t.deepEqual([choose(both, { cluster: 'drill' }), choose(both, { backup: 'a1' })], ['drill2', 'a1']);
  t.throws(() => choose(both, { backup: 'a9' }), { code: 'NOT_FOUND' });
  const bad = [{ clusterId: 'a', id: 'a4', error: 'altered' }];
  t.throws(() => choose([backup('a', 1)], {}, bad), { message: /a4, which may be the newest: altered/ });
  t.is(choose([backup('a', 1)], { backup: 'a1' }, bad), 'a1');
  t.throws(() => choose([backup('a', 1, { format: newestFormat + 1 })]), { code: 'NOT_ACCEPTABLE' });
});

test('restore: a dev cluster is a drill, unless it takes over from another dev cluster', (t) => {
  const roleOf = (role, asked, isDev) => restoredRole({ lineage: role && { role } }, asked, isDev);
  for (const role of [undefined, 'production', 'drill']) t.is(roleOf(role, {}, true), 'drill');
  t.is(roleOf('dev', {}, true), 'dev');
  t.is(roleOf('dev', { keepsStopped: true }, true), 'drill');
  t.is(roleOf('production', { keepsStopped: true }, false), 'unknown');
  t.is(roleOf('unknown', {}, false), 'production');
  t.is(roleOf('production', { isDrill: true }, false), 'drill');
});
