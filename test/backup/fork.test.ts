/** Forks of a project, in one process. `fork.slow.test.ts` has real guests and disks. */
import test from 'ava';
import { openRestoreTables } from '../../agent/backup/restore/running/records.ts';
import { startSealedRestore } from '../../agent/backup/restore/running/start-sealed.ts';
import { accountKey } from '../../agent/object/records.ts';
import { ShoalError } from '../../proto/error.ts';
import { boot } from '../compute/calls.ts';
import { untilGone } from '../compute/cloud.ts';
import { untilSettled } from '../fake/idle.ts';
import { signal } from './archive/rig.ts';
import { itemOf, openSealedRig } from './sealed-rig.ts';

const openForkRig = async (t, options?) => {
  const rig = await openSealedRig(t, options);
  const ask = (fields = {}, token?) =>
    rig.call('POST', '/forks', { project: 'p1', as: 'copy', ...fields }, token);
  const begin = async (fields?) => {
    const { status, text, body } = await ask(fields);
    if (status !== 202) throw new Error(`${status} ${text}`);
    return body.restore;
  };
  return { ...rig, ask, begin, fork: async (fields?) => rig.ended((await begin(fields)).id) };
};

const fourTimes = (word) => Array(4).fill(word);

test('a fork has the addresses, identities and data of one instant, and outlives its original', async (t) => {
  const rig = await openForkRig(t);
  const { api, cloud, web, db, inside, shared, neutron, anyApi } = rig;
  rig.write(await rig.diskOf(await rig.newVolume()), 'single');
  const octavia = async (path, body?, token = 'member:p1') =>
    (await anyApi(body ? 'POST' : 'GET', `/load-balancer/v2/lbaas${path}`, body, token)).body;
  const members = [{ address: '10.8.0.9', protocol_port: 80, subnet_id: shared.subnetId }];
  const pools = [{ name: 'pool', protocol: 'TCP', lb_algorithm: 'ROUND_ROBIN', members }];
  const { loadbalancer } = await octavia('/loadbalancers', {
    loadbalancer: { vip_subnet_id: inside.subnetId, pools },
  });
  const disks = cloud.disks.onHost(api.id);
  const [{ points }, cuts] = [disks, []];
  disks.points = async (refs, options) => {
    cuts.push(refs.length);
    await points(refs, options);
    for (const { diskId } of refs) rig.write(diskId, 'later');
  };

  const fork = await rig.fork();
  const [id, token] = [fork.projectId, `member:${fork.projectId}`];
  t.like(fork, { status: 'succeeded', sealedAs: 'fork', backup: '' });
  t.deepEqual(cuts, [5]);
  t.deepEqual([await rig.wordsOf('p1'), await rig.wordsOf(id)], [fourTimes('later'), fourTimes('saved')]);
  t.true((await api.volumes.rewinds.list(id)).some(({ diskId }) => rig.read(diskId) === 'single'));
  t.deepEqual(await rig.addressesOf(id), await rig.addressesOf('p1'));
  t.like(
    await rig.serversOf(id),
    (await rig.serversOf('p1')).map(({ id: guestUuid, hostName, disks: [root, data] }) => ({
      ...{ guestUuid, hostName, wanted: 'running' },
      disks: [{ serial: root.id }, { serial: data.volumeId }],
    })),
  );
  t.false((await rig.portsOf(id)).some(({ network_id }) => [shared.id, inside.id].includes(network_id)));
  t.deepEqual((await neutron('GET', '/floatingips', undefined, token)).floatingips, []);
  t.like(await octavia('/loadbalancers', undefined, token), {
    loadbalancers: [{ vip_address: loadbalancer.vip_address }],
  });
  t.is((await octavia('/pools', undefined, token)).pools[0].members.length, 1);
  t.deepEqual([rig.storedPoints(), rig.stagedDisks(), rig.world.fetchCount], [[], [], 0]);

  for (const server of [web, db]) await rig.nova.ok('DELETE', server.path);
  for (const server of [web, db]) await untilGone(api, server.id);
  t.deepEqual(await rig.wordsOf(id), fourTimes('saved'));
});

test('a fork has the own disks of a shelved and of a rescued server', async (t) => {
  const rig = await openForkRig(t);
  const { nova, web, db } = rig;
  await Promise.all([nova.act(web.id, { shelve: null }), nova.act(db.id, { rescue: {} })]);
  await Promise.all([rig.reaches(web.id, 'SHELVED_OFFLOADED'), rig.reaches(db.id, 'RESCUE')]);
  const { projectId } = await rig.fork();
  t.deepEqual(await rig.wordsOf(projectId), fourTimes('saved'));
  t.like(await rig.serversOf(projectId), [{ wanted: 'running' }, { wanted: 'stopped' }]);
});

test("a fork counts against its original's quota, and one that does not fit leaves nothing", async (t) => {
  const rig = await openForkRig(t);
  const { anyApi, ownedBy, world } = rig;
  const setQuotas = async (projectId, instances, volumes, network) =>
    (
      await Promise.all([
        anyApi('PUT', `/compute/v2.1/os-quota-sets/${projectId}`, { quota_set: { instances } }),
        anyApi('PUT', `/volume/v3/os-quota-sets/${projectId}`, { quota_set: { volumes } }),
        anyApi('PUT', `/network/v2.0/quotas/${projectId}`, { quota: { network } }),
      ])
    ).map(({ status }) => status);
  const used = async () => [
    (await anyApi('GET', '/compute/v2.1/os-quota-sets/p1/detail')).body.quota_set.instances.in_use,
    (await anyApi('GET', '/volume/v3/os-quota-sets/p1?usage=true')).body.quota_set.volumes.in_use,
    (await anyApi('GET', '/network/v2.0/quotas/p1/details')).body.quota.network.used,
  ];
  await setQuotas('p1', 3, 4, 3);
  const failed = await rig.fork();
  t.like(failed, { status: 'failed', items: [{ status: 'failed' }] });
  t.regex(failed.error.message, /^Cannot fork server "\w+": Quota exceeded for instances/);
  t.deepEqual([await ownedBy(failed.projectId), [...world.sealed], rig.storedPoints()], [[], [], []]);
  t.deepEqual(await used(), [2, 2, 1]);

  await setQuotas('p1', 4, 4, 3);
  const { accounts } = rig.s3.objects.records;
  await accounts.change('p1', accountKey, () => ({ createdAtMs: 0, metadata: { 'quota-bytes': '9' } }));
  await rig.ok('PUT', '/projects/p1/rewind-quota', { quotaGiB: 9 }, 'admin:p0');
  const { projectId: id, status } = await rig.fork();
  t.deepEqual([status, await used()], ['succeeded', [4, 4, 3]]);
  t.deepEqual(await setQuotas(id, 9, 9, 9), [409, 409, 409]);
  t.like(await accounts.get(id, accountKey), { metadata: { 'quota-bytes': '0' } });
  const [copy] = await rig.serversOf(id);
  t.regex(
    (await anyApi('POST', `/cluster/v1/servers/${copy.id}/restore-points`, {}, `member:${id}`)).text,
    /may keep 0 GiB/,
  );
  const server = { name: 'more', imageRef: rig.cloud.image.id, flavorRef: '42' };
  for (const token of ['member:p1', `member:${id}`]) {
    t.regex(
      (await anyApi('POST', '/volume/v3/volumes', { volume: { size: 1 } }, token)).text,
      /LimitExceeded/,
    );
    t.regex((await anyApi('POST', '/network/v2.0/networks', { network: {} }, token)).text, /Quota exceeded/);
    const networks = [{ uuid: (await rig.portsOf(token.slice(7)))[0].network_id }];
    t.regex(
      (await anyApi('POST', '/compute/v2.1/servers', { server: { ...server, networks } }, token)).text,
      /Quota exceeded/,
    );
  }
  t.is((await rig.ask({ as: 'second' })).status, 403);

  await rig.hosts[0].parts.sealedProjects.remove(id, signal);
  t.deepEqual(
    [await ownedBy(id), await used(), await rig.wordsOf('p1')],
    [[], [2, 2, 1], fourTimes('saved')],
  );
});

test('another host finishes a fork from the same instant, and a cancelled one is removed', async (t) => {
  const rig = await openForkRig(t);
  const { api, web, db } = rig;
  const { createCopy } = api.compute.rewinds;
  let waitingCount = 0;
  const stall = () => {
    api.compute.rewinds.createCopy = (_caller, _copy, stopping) =>
      new Promise((_, reject) => {
        waitingCount++;
        stopping.addEventListener('abort', () => reject(new ShoalError('ABORTED', 'Stopped')));
      });
  };
  stall();
  const { id, projectId } = await rig.begin();
  await untilSettled('both servers have their ports and volumes', () => waitingCount === 2);
  t.is((await rig.begin()).id, id);
  for (const server of [web, db]) await rig.writeAll(server.id, 'later');
  api.compute.rewinds.createCopy = createCopy;
  await rig.replaceHost();
  t.like(await rig.ended(id), { status: 'succeeded' });
  t.deepEqual(await rig.wordsOf(projectId), fourTimes('saved'));
  t.deepEqual(await rig.addressesOf(projectId), await rig.addressesOf('p1'));
  t.is((await api.volumes.rewinds.list(projectId)).length, 2);

  stall();
  const second = await rig.begin({ as: 'second' });
  await untilSettled('the second fork is half made', () => waitingCount === 4);
  await rig.call('POST', `/restores/${second.id}/cancel`);
  t.like(await rig.ended(second.id), { status: 'cancelled' });
  t.deepEqual([await rig.ownedBy(second.projectId), rig.storedPoints()], [[], []]);
});

test('a fork is finished in a cluster without a target, whenever its host dies', async (t) => {
  const rig = await openForkRig(t, { hasTarget: false });
  const [{ parts }] = rig.hosts;
  const { captures } = parts;
  const { release } = captures;
  // The first attempt fails when the fork is whole and a point is gone.
  captures.release = async (ref) => {
    captures.release = release;
    await release(ref);
    throw new ShoalError('QUORUM_MISSED', 'Too few hosts answer');
  };
  // No host hears of the job.
  const records = openRestoreTables({ ...parts, tables: rig.cloud.tables });
  const { id, projectId } = await startSealedRestore(
    { ...parts, records },
    {
      subject: { id: 'p1', name: 'p1', projectId: 'p1' },
      as: 'copy',
      userId: 'u',
      source: 'live',
      backup: { targetId: '', clusterId: 'c1', id: '', atMs: 0 },
      sealed: { listedIn: 'p1', purpose: 'fork' },
    },
  );
  t.like(await rig.ended(id), { status: 'succeeded' });
  t.deepEqual([await rig.wordsOf(projectId), rig.storedPoints()], [fourTimes('saved'), []]);
});

test('a fork of the past uses restore points, or else a backup, and names each instant', async (t) => {
  const rig = await openForkRig(t);
  const { web, db, ask } = rig;
  const writeBoth = (word) => Promise.all([web, db].map(({ id }) => rig.writeAll(id, word)));
  t.regex((await ask({ at: 'now' })).text, /has no restore point from then or before, and no backup/);
  const { id: backup } = await rig.backUp();
  await writeBoth('point');
  await rig.take(web.path);
  const fromBackup = await rig.fork({ at: 'now' });
  t.like(fromBackup, { status: 'succeeded', backup });
  t.deepEqual(await rig.wordsOf(fromBackup.projectId), fourTimes('saved'));

  const point = await rig.take(db.path);
  await writeBoth('later');
  const fromPoints = await rig.fork({ as: 'second', at: 'now' });
  t.deepEqual(await rig.wordsOf(fromPoints.projectId), fourTimes('point'));
  t.true(itemOf(fromPoints, 'server', 'db').notes.includes(`Its data is of ${point.takenAt}.`));
  t.is((await rig.timeline(db.path)).points.length, 1);

  for (const [status, fields, token] of [
    [400, { as: 'x', at: 'teatime' }],
    [400, { as: 'x', at: point.id }],
    [400, { as: 'two\nlines' }],
    [403, { as: 'x' }, 'member:p2'],
    [403, { as: 'x' }, 'reader:p1'],
    [409, { as: 'second' }],
    [409, { as: 'x', project: fromPoints.projectId }, 'admin:p0'],
  ])
    t.is((await ask(fields, token)).status, status, JSON.stringify([fields, token]));

  const extra_specs = { 'shoal:root_disk': 'local' };
  await rig.anyApi('POST', '/compute/v2.1/flavors/42/os-extra_specs', { extra_specs });
  await boot(rig.api, rig.cloud);
  t.regex((await ask({ as: 'x' })).text, /has local disks/);
});

test('a fork from a backup dates a reused record by that backup, unless it was missed', async (t) => {
  const rig = await openForkRig(t);
  // A late start makes the records older than their backup, as reused ones are.
  const startedAtMs = Date.now() + 3_600_000;
  await rig.backUp({ facts: { startedAtMs, warnings: [`Cannot back up server ${rig.db.id}`] } });
  const fork = await rig.fork({ at: 'now' });
  const note = `Its data is of ${new Date(startedAtMs).toISOString()}.`;
  t.deepEqual(
    ['web', 'db'].map((name) => itemOf(fork, 'server', name).notes.includes(note)),
    [true, false],
  );
});

test("a fork has its original's private flavors and volume types, and none that was withdrawn", async (t) => {
  const rig = await openForkRig(t);
  const { anyApi, api } = rig;
  const flavor = {
    id: 'costly',
    name: 'costly',
    ram: 64,
    vcpus: 1,
    disk: 1,
    'os-flavor-access:is_public': false,
  };
  await anyApi('POST', '/compute/v2.1/flavors', { flavor });
  await anyApi('POST', '/compute/v2.1/flavors/costly/os-extra_specs', {
    extra_specs: { 'shoal:root_disk': 'replicated' },
  });
  const access = (action) =>
    anyApi('POST', '/compute/v2.1/flavors/costly/action', { [action]: { tenant: 'p1' } });
  await access('addTenantAccess');
  await rig.newServer({ name: 'large', flavorRef: 'costly', networks: [{ uuid: rig.inside.id }] });
  const volume_type = { name: 'fast', 'os-volume-type-access:is_public': false };
  const { id: typeId } = (await anyApi('POST', '/volume/v3/types', { volume_type })).body.volume_type;
  await anyApi('POST', `/volume/v3/types/${typeId}/action`, { addProjectAccess: { project: 'p1' } });
  const { volume } = await rig.cinder('POST', '/volumes', { volume: { size: 1, volume_type: 'fast' } });
  await rig.volumeReaches(volume.id, 'available');
  await anyApi('PUT', '/volume/v3/os-quota-sets/p1', { quota_set: { volumes: -1 } });
  await rig.backUp();

  const fork = await rig.fork({ at: 'now' });
  t.is(fork.status, 'succeeded');
  t.true((await api.volumes.rewinds.list(fork.projectId)).some((each) => each.typeId === typeId));
  await access('removeTenantAccess');
  t.regex(
    JSON.stringify(await rig.fork({ as: 'late', at: 'now' })),
    /"failed".*may no longer use flavor costly/,
  );
});

test('the stand-in for an external network can share a router with it, and no other network can', async (t) => {
  const rig = await openForkRig(t);
  const { neutron, outside } = rig;
  await neutron('PUT', `/networks/${outside.id}`, { network: { shared: true } }, 'admin:p0');
  await rig.newServer({ name: 'direct', networks: [{ uuid: outside.id }] });
  const { projectId } = await rig.fork();
  const token = `member:${projectId}`;
  const make = async (kind, fields) => (await neutron('POST', `/${kind}s`, { [kind]: fields }, token))[kind];
  const port = (await rig.portsOf(projectId)).find(
    ({ device_owner, fixed_ips }) =>
      device_owner.startsWith('compute') && fixed_ips[0].ip_address.startsWith('192.'),
  );
  const router = await make('router', { external_gateway_info: { network_id: outside.id } });
  const attach = (subnet_id) =>
    neutron('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id }, token);
  const twin = await make('subnet', {
    network_id: (await make('network', {})).id,
    cidr: '192.0.2.0/24',
    ip_version: 4,
  });
  await t.throwsAsync(attach(twin.id), { message: /overlap/ });
  await attach(port.fixed_ips[0].subnet_id);
  t.like(await make('floatingip', { floating_network_id: outside.id, port_id: port.id }), {
    port_id: port.id,
  });
});

test("on a standby only admins read the backups, which are another site's", async (t) => {
  const rig = await openForkRig(t);
  await rig.backUp();
  rig.hosts[0].parts.followsAnother = async () => true;
  for (const [method, path, body] of [
    ['GET', '/backup-contents'],
    ['POST', '/restores', { kind: 'server', name: 'web' }],
    ['POST', '/forks', { project: 'p1', as: 'x', at: 'now' }],
  ])
    t.is((await rig.call(method, path, body)).status, 403, path);
  t.is((await rig.call('GET', '/backup-contents', undefined, 'admin:p0')).status, 200);
});

test("the admin of a site that was replaced reads its own past, and no other cluster's backups", async (t) => {
  const rig = await openForkRig(t);
  await rig.backUp();
  rig.hosts[0].parts.hasStaleUsers = async () => true;
  const statusOf = async (method, path, body?) => (await rig.call(method, path, body, 'admin:p0')).status;
  t.is(await statusOf('GET', '/backup-contents'), 200);
  t.is(await statusOf('GET', '/backup-contents?cluster=other'), 403);
  for (const [path, more] of Object.entries({ '/restores': { into: 'p0' }, '/backup-file': { path: '/' } }))
    t.is(await statusOf('POST', path, { kind: 'server', name: 'web', cluster: 'other', ...more }), 403, path);
});

test('a fork uses an external network that is granted to its original alone, which then cannot be withdrawn', async (t) => {
  const rig = await openForkRig(t);
  const { neutron } = rig;
  const make = async (kind, fields, token, path = `/${kind}s`) =>
    (await neutron('POST', path, { [kind]: fields }, token))[kind];
  const { id } = await make('network', { name: 'dmz' }, 'admin:p0');
  await make('subnet', { network_id: id, cidr: '198.51.100.0/24', ip_version: 4 }, 'admin:p0');
  // A policy takes only real ids.
  const [original, other] = ['a', 'b'].map((digit) => digit.repeat(32));
  const grant = (target_tenant) =>
    make(
      'rbac_policy',
      { object_type: 'network', object_id: id, action: 'access_as_external', target_tenant },
      'admin:p0',
      '/rbac-policies',
    );
  const policy = await grant(original);
  await grant(other);
  const copyOf = async (originalId, name) => {
    const project = { id: name.repeat(32), name, purpose: 'fork', originalId };
    await rig.hosts[0].parts.sealedProjects.create(project);
    return `member:${project.id}`;
  };
  const [copy, stranger] = [await copyOf(original, 'c'), await copyOf('p1', 'd')];
  const addRouter = (token) => make('router', { external_gateway_info: { network_id: id } }, token);

  t.true((await neutron('GET', '/networks', undefined, copy)).networks.some((each) => each.id === id));
  await addRouter(copy);
  await t.throwsAsync(addRouter(stranger), { message: /could not be found/ });
  await t.throwsAsync(make('port', { network_id: id }, copy));
  await t.throwsAsync(neutron('DELETE', `/rbac-policies/${policy.id}`, undefined, 'admin:p0'), {
    message: /router .* depends on it/,
  });
});

test("a fork's router has its gateway on a restricted external network that the original owns", async (t) => {
  const rig = await openForkRig(t);
  const { neutron } = rig;
  const make = async (kind, fields, token?, path = `/${kind}s`) =>
    (await neutron('POST', path, { [kind]: fields }, token))[kind];
  const { id } = await make('network', { name: 'dmz' });
  await make('subnet', { network_id: id, cidr: '198.51.100.0/24', ip_version: 4 });
  const grant = (target_tenant) => {
    const policy = { object_type: 'network', object_id: id, action: 'access_as_external', target_tenant };
    return make('rbac_policy', policy, 'admin:p0', '/rbac-policies');
  };
  await grant('a'.repeat(32));
  await make('router', { name: 'way', external_gateway_info: { network_id: id } });

  const copy = `member:${(await rig.fork()).projectId}`;
  const get = (path, token = copy) => neutron('GET', path, undefined, token);
  t.like(await get('/routers?name=way'), { routers: [{ external_gateway_info: { network_id: id } }] });
  await make('floatingip', { floating_network_id: id }, copy);
  const listed = (await get('/networks')).networks.map((each) => each.id);
  t.deepEqual([listed.includes(id), listed.includes(rig.inside.id)], [true, false]);
  await t.throwsAsync(get(`/networks/${rig.inside.id}`), { message: /could not be found/ });
  await t.throwsAsync(get(`/networks/${id}`, 'member:p2'), { message: /could not be found/ });
  await t.throwsAsync(make('port', { network_id: id }, copy));
  await t.throwsAsync(neutron('PUT', `/networks/${id}`, { network: { name: 'mine' } }, copy));
  // The fork does not depend on a policy for all projects.
  await neutron('DELETE', `/rbac-policies/${(await grant('*')).id}`, undefined, 'admin:p0');
});
