/** Restoring servers, volumes and projects into a running cluster: authority, conflicts, failures and races. */

import { rmSync } from 'node:fs';
import test from 'ava';
import { openRestoresMax } from '../../agent/backup/restore/running/limits.ts';
import { jobs } from '../../agent/backup/restore/running/records.ts';
import { describeResource } from '../../agent/backup/run/units.ts';
import { ShoalError } from '../../proto/error.ts';
import { dayMs } from '../../proto/units.ts';
import { callApi, untilGone } from '../compute/cloud.ts';
import { jumpClock } from '../fake/clock-jump.ts';
import { until } from '../until.ts';
import { filesIn, openCluster } from './archive/rig.ts';
import { openRestoreRig } from './restore-rig.ts';

const itemOf = ({ items }, kind) => items.find((item) => item.kind === kind);

/** A server with a volume, on a routed network of its own, in a group and with a floating IP. */
const addServer = async ({ neutron, newServer, writeAll }) => {
  const make = async (kind, fields, token?) =>
    (await neutron('POST', `/${kind.replace('_', '-').replace('_', '-')}s`, { [kind]: fields }, token))[kind];
  const outside = await make('network', { name: 'public', 'router:external': true }, 'admin:p0');
  await make('subnet', { network_id: outside.id, cidr: '192.0.2.0/24', ip_version: 4 }, 'admin:p0');
  const network = await make('network', { name: 'inside' });
  const subnet = await make('subnet', { network_id: network.id, cidr: '10.9.0.0/24', ip_version: 4 });
  const router = await make('router', { name: 'edge', external_gateway_info: { network_id: outside.id } });
  await neutron('PUT', `/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  const [group, peers] = [
    await make('security_group', { name: 'web' }),
    await make('security_group', { name: 'peers' }),
  ];
  await make('security_group_rule', {
    security_group_id: group.id,
    direction: 'ingress',
    remote_group_id: peers.id,
  });
  const server = await newServer({
    name: 'web',
    networks: [{ uuid: network.id, fixed_ip: '10.9.0.77' }],
    security_groups: [{ name: 'web' }],
  });
  const portOf = async (id, token?) =>
    (await neutron('GET', `/ports?device_id=${id}`, undefined, token)).ports[0];
  const port = await portOf(server.id);
  const floatingIp = await make('floatingip', { floating_network_id: outside.id, port_id: port.id });
  await writeAll(server.id, 'saved');
  return { ...server, network, group, peers, port, floatingIp, portOf, make };
};

test('a deleted server comes back with its volume, addresses and deleted group, and only once', async (t) => {
  const rig = await openRestoreRig(t);
  const { api, nova, neutron, call, restore, readAll, world } = rig;
  const { id, volumeId, port, portOf, group, floatingIp } = await addServer(rig);
  const first = await rig.backUp();
  await rig.writeAll(id, 'later');
  const web = { kind: 'server', name: 'web' };
  t.like(await call('POST', '/restores', web), { status: 409 });

  const copy = await restore({ ...web, as: 'second' });
  t.regex(
    itemOf(copy, 'server').notes.join(),
    /MAC address .+ is not free.+10\.9\.0\.77 is not free.+floating IP .+ in use/,
  );
  t.deepEqual(
    [await readAll(id), await readAll(itemOf(copy, 'server').newId)],
    [
      ['later', 'later'],
      ['saved', 'saved'],
    ],
  );

  await nova.ok('DELETE', `/servers/${id}`);
  await untilGone(api, id);
  await nova.ok('DELETE', `/servers/${itemOf(copy, 'server').newId}`);
  await untilGone(api, itemOf(copy, 'server').newId);
  await neutron('DELETE', `/security-groups/${group.id}`);
  const empty = await rig.backUp();
  const [one, other] = await Promise.all([restore(web), restore(web)]);
  t.like(one, { status: 'succeeded', backup: first.id });
  t.regex(
    [one, other].flatMap(({ result }) => result.access).join(),
    /its port has: the security group web.+the floating IP .+ points to it/,
  );
  const { newId } = itemOf(one, 'server');
  t.is(itemOf(other, 'server').newId, newId);
  t.deepEqual(await readAll(newId), ['saved', 'saved']);
  t.is(rig.read(await rig.diskOf(volumeId)), 'later');
  const { mac_address, fixed_ips } = port;
  t.like(await portOf(newId), {
    mac_address,
    fixed_ips,
    security_groups: [itemOf(one, 'security group').newId],
  });
  t.is((await neutron('GET', `/floatingips/${floatingIp.id}`)).floatingip.fixed_ip_address, '10.9.0.77');

  t.like(await restore(web), { status: 'succeeded', items: [{ status: 'exists', newId }] });
  t.is((await call('POST', '/restores', { ...web, backup: empty.id })).status, 404);
  t.is((await api.compute.rewinds.list('p1')).length, 1);
  t.deepEqual([rig.stagedDisks(), [...world.held]], [[], []]);
});

test('port forwardings come back with their server, with their floating IP, and in a copy of the project', async (t) => {
  const rig = await openRestoreRig(t);
  const { api, nova, neutron, restore } = rig;
  const { id, port, portOf, floatingIp } = await addServer(rig);
  const path = `/floatingips/${floatingIp.id}`;
  const saved = { protocol: 'udp', external_port_range: '10:19', internal_port_range: '20:29' };
  await neutron('PUT', path, { floatingip: { port_id: null } });
  const made = await neutron('POST', `${path}/port_forwardings`, {
    port_forwarding: { ...saved, internal_port_id: port.id },
  });
  const { id: backup } = await rig.backUp();
  const leadsTo = async (serverId, token?) => {
    const [{ port_forwardings }] = (await neutron('GET', '/floatingips', undefined, token)).floatingips;
    t.like(port_forwardings, [{ ...saved, internal_port_id: (await portOf(serverId, token)).id }]);
    t.is(port_forwardings.length, 1);
  };
  const project = { kind: 'project', name: 'p1', backup };

  await neutron('DELETE', `${path}/port_forwardings/${made.port_forwarding.id}`);
  await neutron('DELETE', path);
  await restore(project, 'admin:p0');
  await leadsTo(id);

  const web = { kind: 'server', name: 'web', backup };
  t.regex(
    itemOf(await restore({ ...web, as: 'second' }), 'server').notes.join(),
    /10:19 of \S+ are not forwarded/,
  );
  await nova.ok('DELETE', `/servers/${id}`);
  await untilGone(api, id);
  await leadsTo(itemOf(await restore(web), 'server').newId);
  await leadsTo(itemOf(await restore({ ...project, into: 'p2' }, 'admin:p0'), 'server').newId, 'member:p2');
});

test("a floating IP points at its router's interface again in a copy of the project", async (t) => {
  const rig = await openRestoreRig(t);
  const { neutron, restore } = rig;
  const { floatingIp } = await addServer(rig);
  const interfaceOf = async (token?) =>
    (await neutron('GET', '/ports?device_owner=network:router_interface', undefined, token)).ports[0].id;
  await neutron('PUT', `/floatingips/${floatingIp.id}`, { floatingip: { port_id: await interfaceOf() } });
  await rig.backUp();
  await restore({ kind: 'project', name: 'p1', into: 'p2' }, 'admin:p0');
  t.like(await neutron('GET', '/floatingips', undefined, 'member:p2'), {
    floatingips: [{ port_id: await interfaceOf('member:p2'), fixed_ip_address: '10.9.0.1' }],
  });
});

test('members of a restored cloud use the backups up to the one that it was restored from', async (t) => {
  const rig = await openRestoreRig(t);
  await addServer(rig);
  const from = await openCluster({ url: rig.folder }, { clusterId: 'c2' });
  const restored = await rig.backUp({ from, facts: { startedAtMs: 1000 } });
  // Its clock is behind.
  const later = await rig.backUp({ from, facts: { startedAtMs: 500 } });
  rig.world.origin = { clusterId: 'c2', backupAtMs: 1000, lineage: restored.lineage };
  const body = { kind: 'server', name: 'web', as: 'copy' };
  t.is((await rig.call('POST', '/restores', { ...body, backup: later.id })).status, 404);
  t.like(await rig.restore(body), { status: 'succeeded', backup: restored.id });
});

test('during an upgrade, a restore brings back nothing that an older host could not handle', async (t) => {
  const rig = await openRestoreRig(t, 7);
  const make = async (kind, fields) => (await rig.neutron('POST', `/${kind}s`, { [kind]: fields }))[kind];
  const subnet = await make('subnet', { network_id: (await make('network', {})).id, cidr: '10.9.0.0/24' });
  const path = `/routers/${(await make('router', {})).id}`;
  await rig.neutron('PUT', `${path}/add_router_interface`, { subnet_id: subnet.id });
  const routes = Array.from({ length: 31 }, (_, at) => ({
    destination: `10.8.${at}.0/24`,
    nexthop: '10.9.0.9',
  }));
  await rig.neutron('PUT', path, { router: { routes } });
  const body = { loadbalancer: { vip_subnet_id: subnet.id } };
  await callApi(`${rig.api.url}/load-balancer/v2/lbaas/loadbalancers`, 'POST', { body });
  await rig.backUp();
  const done = await rig.restore({ kind: 'project', name: 'p1', into: 'p2' }, 'admin:p0');
  t.regex(`${itemOf(done, 'router').notes}`, /routes are left out.+format 8/);
  t.regex(JSON.stringify(itemOf(done, 'load balancer')), /failed.+format 8/);
  t.like((await rig.neutron('GET', '/routers', undefined, 'member:p2')).routers, [{ routes: [] }]);
});

test('a load balancer that is refused leaves a port that its project can delete', async (t) => {
  const { api, neutron, backUp, restore } = await openRestoreRig(t);
  const make = async (kind, fields) => (await neutron('POST', `/${kind}s`, { [kind]: fields }))[kind];
  const subnet = await make('subnet', { network_id: (await make('network', {})).id, cidr: '10.9.0.0/24' });
  const lbaas = `${api.url}/load-balancer/v2/lbaas`;
  await callApi(`${lbaas}/loadbalancers`, 'POST', { body: { loadbalancer: { vip_subnet_id: subnet.id } } });
  await callApi(`${lbaas}/quotas/p2`, 'PUT', { token: 'admin:p0', body: { quota: { loadbalancer: 0 } } });
  await backUp();
  const done = await restore({ kind: 'project', name: 'p1', into: 'p2' }, 'admin:p0');
  t.regex(JSON.stringify(itemOf(done, 'load balancer')), /failed.+Quota/);
  const [port] = (await neutron('GET', '/ports', undefined, 'member:p2')).ports;
  await neutron('DELETE', `/ports/${port.id}`, undefined, 'member:p2');
});

test("a project is copied into another with its networks, also from another cluster's backup", async (t) => {
  const rig = await openRestoreRig(t);
  const { call, restore, neutron } = rig;
  const { portOf, network, make, floatingIp } = await addServer(rig);
  const octavia = async (method, path, token, body?) =>
    Object.values(
      (await callApi(`${rig.api.url}/load-balancer/v2/lbaas${path}`, method, { token, body })).body,
    )[0];
  const [subnet_id] = (await neutron('GET', `/networks/${network.id}`)).network.subnets;
  const default_pool = {
    ...{ name: 'web', protocol: 'TCP', lb_algorithm: 'ROUND_ROBIN' },
    members: [{ address: '10.9.0.77', protocol_port: 80, subnet_id }],
    healthmonitor: { type: 'TCP', delay: 1, timeout: 1, max_retries: 1 },
  };
  const balancer = await octavia('POST', '/loadbalancers', 'member:p1', {
    loadbalancer: {
      vip_subnet_id: subnet_id,
      listeners: [{ protocol: 'TCP', protocol_port: 80, default_pool }],
    },
  });
  await make('floatingip', {
    floating_network_id: floatingIp.floating_network_id,
    port_id: balancer.vip_port_id,
  });
  const away = await openCluster({ url: rig.folder }, { clusterId: 'c2' });
  const { id: backup } = await rig.backUp({
    from: away,
    facts: { keys: { secret: 'x', dataKeys: ['AAAA'] } },
  });
  const body = { kind: 'project', name: 'p1', cluster: 'c2' };
  t.is((await call('POST', '/restores', body)).status, 403);
  t.is((await call('POST', '/restores', { kind: 'server', name: 'web', as: 'mine', backup })).status, 404);
  t.regex((await call('POST', '/restores', body, 'admin:p0')).text, /another cluster.+--into/);

  const done = await restore({ ...body, into: 'p2' }, 'admin:p0');
  t.is(done.status, 'succeeded', JSON.stringify(done));
  const port = await portOf(itemOf(done, 'server').newId, 'member:p2');
  t.like(port, {
    network_id: itemOf(done, 'network').newId,
    project_id: 'p2',
    fixed_ips: [{ ip_address: '10.9.0.77' }],
  });
  t.not(port.network_id, network.id);
  const list = async (path) => Object.values(await neutron('GET', path, undefined, 'member:p2'))[0];
  const copy = await octavia('GET', `/loadbalancers/${itemOf(done, 'load balancer').newId}`, 'member:p2');
  t.like(copy, { vip_network_id: port.network_id, vip_address: balancer.vip_address });
  t.deepEqual(
    (await list('/floatingips')).map(({ port_id }) => port_id).sort(),
    [port.id, copy.vip_port_id].sort(),
  );
  const pool = await octavia('GET', `/pools/${copy.pools[0].id}`, 'member:p2');
  t.deepEqual([pool.listeners, typeof pool.healthmonitor_id], [copy.listeners, 'string']);
  t.like(await octavia('GET', `/pools/${pool.id}/members`, 'member:p2'), [
    { address: '10.9.0.77', subnet_id: copy.vip_subnet_id, project_id: 'p2' },
  ]);
  const groups = Object.fromEntries((await list('/security-groups')).map((group) => [group.name, group]));
  t.deepEqual(
    groups.web.security_group_rules.flatMap((rule) => rule.remote_group_id ?? []),
    [groups.peers.id],
  );
  const { disks } = await rig.cloud.records.servers.get('p2', itemOf(done, 'server').newId);
  t.deepEqual(
    disks.map(({ id }) => rig.read(id)),
    ['saved', 'saved'],
  );

  const again = await restore({ ...body, into: 'p2' }, 'admin:p0');
  t.deepEqual(
    again.items.map(({ status }) => status),
    done.items.map(() => 'exists'),
  );
});

test('a restore that finds nothing says if its project is incomplete in that backup', async (t) => {
  const rig = await openRestoreRig(t);
  const missed = describeResource({ kind: 'volume', id: 'v', name: 'data', projectId: 'p1' });
  const { id: backup } = await rig.backUp({ facts: { warnings: [`Cannot back up ${missed}`] } });
  const refusal = async (token) =>
    (await rig.call('POST', '/restores', { kind: 'volume', name: 'data', backup }, token)).body.error.message;
  const text = `Cannot find volume "data" in backup ${backup}`;
  t.is(await refusal('member:p1'), `${text}, which is incomplete`);
  t.is(await refusal('member:p2'), text);
});

test('all who read an incomplete backup learn what it lacks of their project', async (t) => {
  const rig = await openRestoreRig(t);
  const [volumeId, first] = [await rig.newVolume(), await rig.backUp()];
  const missed = `Cannot back up ${describeResource({ kind: 'volume', id: volumeId, name: 'data', projectId: 'p1' })}`;
  const facts = { warnings: [`${missed}: /srv is away`] };
  const { id: backup } = await rig.backUp({ projects: ['p2'], facts });
  const contents = async (token) => (await rig.call('GET', '/backup-contents', undefined, token)).body;
  t.like(await contents('reader:p1'), {
    backups: [{ isComplete: false }, { isComplete: true }],
    result: { isComplete: false, missing: [missed] },
  });
  t.like(await contents('reader:p2'), { backups: [{ isComplete: true }], warnings: [] });
  t.like(await rig.restore({ kind: 'volume', name: 'data', as: 'copy' }), {
    status: 'succeeded',
    backup: first.id,
    warnings: [`The newer backup ${backup} is incomplete, and lacks volume "data".`],
  });

  // It has carried an earlier copy over.
  await rig.backUp({ facts: { ...facts, startedAtMs: Date.now() + dayMs } });
  const project = await rig.restore({ kind: 'project', name: 'p1', into: 'p2' }, 'admin:p0');
  t.is(project.status, 'incomplete');
  t.regex(project.result.missing.join(), /^volume data: This backup could not capture it[^,]*,[^,]*$/);
});

test('a restored server names a key pair that its owner has deleted', async (t) => {
  const rig = await openRestoreRig(t);
  const public_key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`;
  await rig.nova.ok('POST', '/os-keypairs', { keypair: { name: 'laptop', public_key } });
  const { id } = await rig.newServer({ key_name: 'laptop' });
  await rig.backUp();
  const accessOf = async (as) => (await rig.restore({ kind: 'server', name: id, as })).result.access.join();
  t.notRegex(await accessOf('one'), /laptop/);
  await rig.nova.ok('DELETE', '/os-keypairs/laptop');
  t.regex(await accessOf('two'), /no longer has the key pair laptop/);
});

test('a tenant learns nothing of other projects or of the target, and a reader restores nothing', async (t) => {
  const rig = await openRestoreRig(t);
  const { call, world, folder } = rig;
  const [own, foreign] = [await rig.newVolume(), await rig.newVolume('member:p2')];
  const { id: backup } = await rig.backUp({ facts: { warnings: [`Cannot back up volume ${foreign}`] } });
  const seen = await call('GET', '/backup-contents', undefined, 'reader:p1');
  t.like(seen.body, { backup, items: [{ id: own }] });
  t.false(seen.text.includes(foreign));
  const body = { kind: 'volume', name: own, as: 'copy' };
  t.is((await call('POST', '/restores', body, 'reader:p1')).status, 403);
  const refusal = async (name) =>
    (await call('POST', '/restores', { ...body, name })).body.error.message.replace(name, '');
  t.is(await refusal(foreign), await refusal(crypto.randomUUID()));
  for (const more of [
    { project: 'p2' },
    { into: 'p2' },
    { target: 'offsite' },
    { kind: 'project', name: 'p2', as: undefined },
  ])
    t.is((await call('POST', '/restores', { ...body, ...more })).status, 403);
  t.is((await call('GET', '/backup-contents?project=p2')).status, 403);

  world.before = () => Promise.reject(new ShoalError('FORBIDDEN', `${folder} refuses the credentials`));
  const failed = await rig.restore(body);
  t.like(failed, { status: 'failed', error: { message: 'The backup target cannot be read now' } });
  t.false(JSON.stringify(failed).includes(folder));
  t.true((await rig.show(failed.id, 'admin:p0')).error.message.includes(folder));
  for (const [method, path] of [
    ['GET', ''],
    ['POST', '/cancel'],
  ])
    t.is((await call(method, `/restores/${failed.id}${path}`, undefined, 'member:p2')).status, 404);
  t.deepEqual((await call('GET', '/restores', undefined, 'member:p2')).body.restores, []);
  rmSync(folder, { recursive: true });
  for (const { status, text } of [
    await call('GET', '/backup-contents'),
    await call('POST', '/restores', body),
  ])
    t.true(status >= 400 && !text.includes(folder), text);
});

test("a server's backups are those that hold it, and only its project sees them", async (t) => {
  const rig = await openRestoreRig(t);
  await rig.backUp();
  await addServer(rig);
  const { id } = await rig.backUp();
  const { backups, items } = (await rig.call('GET', `/backup-contents?backup=${id}`)).body;
  const path = `/backup-contents?server=${items.find(({ kind }) => kind === 'server').id}`;
  const idsFor = async (token) =>
    (await rig.call('GET', path, undefined, token)).body.backups.map(({ id }) => id);
  t.is(backups.length, 2);
  t.deepEqual(await idsFor('reader:p1'), [id]);
  t.deepEqual(await idsFor('admin:p0'), [id]);
  t.deepEqual(await idsFor('member:p2'), []);
});

test('a server that cannot be built leaves no port, volume or disk, and neither does a damaged backup', async (t) => {
  const rig = await openRestoreRig(t);
  const { api, neutron, restore, world } = rig;
  await addServer(rig);
  await rig.backUp();
  const inventory = async () => [
    (await api.compute.rewinds.list('p1')).length,
    (await api.volumes.rewinds.list('p1')).length,
    (await neutron('GET', '/ports')).ports.length,
    rig.stagedDisks(),
    world.held.size,
  ];
  const before = await inventory();
  const isAsBefore = () =>
    until('all is removed', async () => JSON.stringify(await inventory()) === JSON.stringify(before));
  const body = { kind: 'server', name: 'web', as: 'second' };
  const start = world.fetchCount;
  world.before = async () => {
    if (world.fetchCount >= start + 2) throw new ShoalError('DAMAGED', 'An object is missing');
  };
  t.like(await restore(body), { status: 'failed', error: { code: 'DAMAGED' } });
  await isAsBefore();

  world.before = async () => {};
  rig.cloud.setState(rig.a.id, 'draining');
  t.regex((await restore(body)).error.message, /No valid host/);
  await isAsBefore();
});

test('restores keep to the quota, run one at a time for a project, and can be cancelled', async (t) => {
  const rig = await openRestoreRig(t);
  const { call, start, ended, show, cinder } = rig;
  await Promise.all([rig.newVolume(), rig.newVolume('member:p2')]);
  await rig.backUp();
  await cinder('PUT', '/os-quota-sets/p1', { quota_set: { volumes: 2 } }, 'admin:p0');
  const resume = rig.pauseAfter();
  const body = (as) => ({ kind: 'volume', name: 'data', as });
  const ids = [];
  for (let index = 0; index < openRestoresMax; index++) ids.push(await start(body(`copy-${index}`)));
  t.is((await call('POST', '/restores', body('more'))).status, 429);
  await until('the first waits', () => resume.count > 0);
  rig.world.before = async () => {};
  t.like(await rig.restore(body('theirs'), 'member:p2'), { status: 'succeeded' });
  t.like(await show(ids[1]), { status: 'queued' });
  for (const id of ids.slice(3)) await call('POST', `/restores/${id}/cancel`);
  t.like(await ended(ids[3]), { status: 'cancelled' });
  resume();
  const statuses = await Promise.all(ids.slice(0, 3).map(async (id) => (await ended(id)).error?.code));
  t.deepEqual(statuses, [undefined, 'TOO_LARGE', 'TOO_LARGE']);
  t.is((await rig.api.volumes.rewinds.list('p1')).length, 2);
});

test('another host goes on where a dead one stopped, and prune leaves the backup meanwhile', async (t) => {
  const rig = await openRestoreRig(t);
  const { world, home, hosts } = rig;
  rig.write(await rig.diskOf(await rig.newVolume()), 'saved');
  const { id: backup } = await rig.backUp({ chunkCount: 40 });
  const resume = rig.pauseAfter(33);
  const id = await rig.start({ kind: 'volume', name: 'data', as: 'copy' });
  await until(
    'a batch is recorded',
    async () => resume.count > 0 && (await jobs.get(hosts[0].records.store.reader(), id)).copied,
  );
  await rig.backUp();
  await home.prune();
  const fetchedBefore = world.fetchCount;
  await rig.replaceHost();
  const done = await rig.ended(id);
  t.like(done, { status: 'succeeded', backup });
  t.is(world.fetchCount - fetchedBefore, 8);
  resume();
  t.is(rig.read(await rig.diskOf(done.items[0].newId)), 'saved');
  t.is((await rig.api.volumes.rewinds.list('p1')).length, 2);
  t.deepEqual([rig.stagedDisks(), filesIn(rig.folder, '**/holds/*')], [[], []]);
});

test('a restored network is shared again only at home, and only as its restorer could share it', async (t) => {
  const { neutron, backUp, restore } = await openRestoreRig(t);
  const [byMember, byAdmin] = ['a', 'b'].map((letter) => letter.repeat(32));
  const { network } = await neutron('POST', '/networks', { network: { name: 'lan' } });
  for (const [target_tenant, token] of [
    [byMember, 'member:p1'],
    [byAdmin, 'admin:p0'],
  ]) {
    const rbac_policy = {
      object_type: 'network',
      object_id: network.id,
      action: 'access_as_external',
      target_tenant,
    };
    await neutron('POST', '/rbac-policies', { rbac_policy }, token);
  }
  await backUp();
  await neutron('DELETE', `/networks/${network.id}`);
  const viewersAfter = async (token, more = {}) => {
    const { newId, notes } = itemOf(
      await restore({ kind: 'project', name: 'p1', ...more }, token),
      'network',
    );
    const viewers = [];
    for (const id of [byMember, byAdmin, 'c'.repeat(32)])
      if (
        (await neutron('GET', `/networks?id=${newId}&router:external=true`, undefined, `member:${id}`))
          .networks.length > 0
      )
        viewers.push(id);
    await neutron('DELETE', `/networks/${newId}`, undefined, 'admin:p0');
    return [viewers, /left out: (\d)/.exec(notes.join())?.[1]];
  };
  t.deepEqual(await viewersAfter('member:p1'), [[byMember], '1']);
  t.deepEqual(await viewersAfter('admin:p0'), [[byMember, byAdmin], undefined]);
  t.deepEqual(await viewersAfter('admin:p0', { into: 'p2' }), [[], '2']);
});

test("a port on another project's network comes back only while a policy shares that", async (t) => {
  const { neutron, backUp, restore } = await openRestoreRig(t);
  const guest = 'a'.repeat(32);
  const { network } = await neutron('POST', '/networks', { network: {} });
  const rbac_policy = {
    object_type: 'network',
    object_id: network.id,
    action: 'access_as_shared',
    target_tenant: guest,
  };
  const policy = (await neutron('POST', '/rbac-policies', { rbac_policy })).rbac_policy;
  const token = `member:${guest}`;
  const { port } = await neutron('POST', '/ports', { port: { network_id: network.id } }, token);
  await backUp({ projects: [guest] });
  await neutron('DELETE', `/ports/${port.id}`);
  const restorePort = async () => itemOf(await restore({ kind: 'project', name: guest }, token), 'port');
  const { newId } = await restorePort();
  t.like(await neutron('GET', `/ports/${newId}`, undefined, token), { port: { network_id: network.id } });
  await neutron('DELETE', `/ports/${newId}`);
  await neutron('DELETE', `/rbac-policies/${policy.id}`);
  t.regex((await restorePort()).notes.join(), /no longer shared/);
});

test("files are read from a server's disks as they were, without another project's volume", async (t) => {
  const rig = await openRestoreRig(t);
  const { id, volumeId, path } = await rig.newServer();
  await rig.writeAll(id, 'old');
  await rig.take(path);
  await rig.backUp();
  await rig.writeAll(id, 'new');
  const correct = jumpClock(rig.cloud.rewindClock, dayMs);
  await rig.take(path);
  correct();
  // test/rewind/files.slow.test.ts has real file systems.
  rig.api.rewind.files.read = async function* (_project, disks) {
    for (const { reader, serial } of disks)
      if (reader) yield { entry: [`${await reader.read(0, 3)}`, serial] };
  };
  const top = { path: '/', list: true };
  const ofPoint = (path) =>
    rig.getFile(top, undefined, `${rig.api.url}/cluster/v1${path}/restore-point-file`);
  const [root, volume] = [
    ['old', (await rig.record(id)).disks[0].id],
    ['old', volumeId],
  ];
  t.deepEqual(await rig.getFile({ ...top, kind: 'server', name: id }), [root, volume]);
  t.deepEqual(await ofPoint(path), [root, volume]);
  t.like(await ofPoint(`/volumes/${volumeId}`), [['old']]);
  await rig.detach(id, volumeId);
  await rig.transfer(volumeId, 'member:p2');
  t.deepEqual(await ofPoint(path), [root]);
});
