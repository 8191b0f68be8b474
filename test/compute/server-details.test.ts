import test from 'ava';
import { until } from '../until.ts';
import { boot, clientOf, serverBody } from './calls.ts';
import { startCloud, untilGone, untilStatus } from './cloud.ts';

const oneHost = async (t) => {
  const cloud = await startCloud(t);
  const host = await cloud.addHost('one');
  const user = clientOf(host);
  const names = async (query, client = user) =>
    (await client.get(`/servers?${query}`)).servers.map(({ name }) => name).sort();
  return { cloud, host, user, admin: clientOf(host, 93, 'admin'), names };
};

test("lock: a member cannot change a locked server, nor lift an admin's lock", async (t) => {
  const { cloud, host, user, admin, names } = await oneHost(t);
  const { id } = await boot(host, cloud);
  t.is(await user.act(id, { lock: { locked_reason: 'audit' } }), 202);
  t.like((await user.get(`/servers/${id}`)).server, { locked: true, locked_reason: 'audit' });
  t.deepEqual([await names('locked=true'), await names('locked=false')], [['one'], []]);
  t.is(await user.act(id, { 'os-stop': null }), 409);
  t.is(await user.status('DELETE', `/servers/${id}`), 409);
  t.is(await user.status('PUT', `/servers/${id}/metadata`, { metadata: {} }), 409);
  t.is(await user.status('POST', `/servers/${id}/os-interface`, {}), 409);
  await admin.act(id, { lock: null });
  t.is(await user.act(id, { unlock: null }), 403);
  t.is(await admin.act(id, { 'os-stop': null }), 202);
  await admin.act(id, { unlock: null });
  t.is(await user.status('DELETE', `/servers/${id}`), 204);
});

test('tags, descriptions and host names come back unchanged, and filter listings', async (t) => {
  const { cloud, host, user, names } = await oneHost(t);
  const { id } = await boot(host, cloud, {
    name: 'a',
    tags: ['red', 'grün ?'],
    description: ' é ',
    hostname: 'Web-1',
  });
  await boot(host, cloud, { name: 'b', tags: ['red'] });
  t.like((await user.get(`/servers/${id}`)).server, {
    tags: ['red', 'grün ?'],
    description: ' é ',
    'OS-EXT-SRV-ATTR:hostname': 'Web-1',
  });
  t.deepEqual(
    [await user.status('PUT', `/servers/${id}/tags/x`), await user.status('PUT', `/servers/${id}/tags/x`)],
    [201, 204],
  );
  t.is(await user.status('PUT', `/servers/${id}/tags/a%2Cb`), 400);
  const { server } = await user.ok('PUT', `/servers/${id}`, {
    server: { accessIPv6: '0000:0:0:0:0:BABE:220.12.22.2' },
  });
  t.is(server.accessIPv6, '::babe:dc0c:1602');
  const queries = ['tags=red,x', 'tags-any=red,x', 'not-tags=red,x', 'not-tags-any=red,x', 'name=^A{1}$'];
  t.deepEqual(await Promise.all(queries.map((query) => names(query))), [['a'], ['a', 'b'], ['b'], [], ['a']]);
  t.deepEqual(
    [
      await user.status('GET', '/servers?color=red'),
      await clientOf(host, 74).status('GET', '/servers?color=red'),
    ],
    [400, 200],
  );
  t.is(await clientOf(host, 25).status('GET', `/servers/${id}/tags`), 404);
  t.is(await clientOf(host, 51).status('POST', '/servers', serverBody(cloud, { tags: ['a'] })), 400);
});

test('history: a deleted server keeps its actions and its usage, and shows in changes-since for 90 days', async (t) => {
  const { cloud, host, user, admin, names } = await oneHost(t);
  const { id } = await boot(host, cloud);
  await user.act(id, { 'os-stop': null });
  await untilStatus(host, id, 'SHUTOFF');
  await user.ok('DELETE', `/servers/${id}`);
  await untilGone(host, id);
  const path = `/servers/${id}/os-instance-actions`;
  const { instanceActions } = await user.get(path);
  t.deepEqual(
    instanceActions.map(({ action }) => action),
    ['delete', 'stop', 'create'],
  );
  t.like((await user.get(`${path}/${instanceActions[1].request_id}`)).instanceAction.events, [
    { event: 'compute_stop_instance', result: 'Success' },
  ]);
  t.deepEqual(
    [await clientOf(host, 20).status('GET', path), await clientOf(host, 93, 'member:p2').status('GET', path)],
    [404, 404],
  );
  t.like((await user.get('/servers/detail?changes-since=2020-01-01T00:00:00%2B01:00')).servers, [
    { id, status: 'DELETED' },
  ]);
  t.deepEqual(
    [await names(''), await names(`marker=${id}`), await names('all_tenants=1&deleted=true', admin)],
    [[], [], ['one']],
  );
  const { tenant_usage } = await user.get('/os-simple-tenant-usage/p1?start=2020-01-01T00:00:00');
  t.like(tenant_usage.server_usages, [{ instance_id: id, state: 'terminated', memory_mb: 128 }]);
  t.is(tenant_usage.total_memory_mb_usage, 128 * tenant_usage.total_hours);
  cloud.skipTime(91 * 24 * 3_600_000);
  await cloud.fastForwardUntil('it is forgotten', async () => (await user.status('GET', path)) === 404);
  await until('it is not listed', async () => (await names('changes-since=2020-01-01')).length === 0);
});

test('history: a failed create shows its error, with the reason', async (t) => {
  const { cloud, host, user, admin } = await oneHost(t);
  const { id } = await boot(host, cloud, { flavorRef: '5' }, { status: 'ERROR' });
  const path = `/servers/${id}/os-instance-actions`;
  const { request_id } = await until('it has ended', async () =>
    (await user.get(path)).instanceActions.find(({ message }) => message === 'Error'),
  );
  t.like((await user.get(`${path}/${request_id}`)).instanceAction.events, [
    { result: 'Error', details: 'No valid host was found. 1 of 1 hosts lack memory.', host: undefined },
  ]);
  t.regex((await admin.get(`${path}/${request_id}`)).instanceAction.events[0].details, /No valid host/);
});

test('flavors: a private one is for the projects on its list, and extra specs are checked', async (t) => {
  const { cloud, host, user, admin } = await oneHost(t);
  const flavor = { id: 'own', name: 'own', ram: 64, vcpus: 1, disk: 1, 'os-flavor-access:is_public': false };
  await admin.ok('POST', '/flavors', { flavor });
  const reach = async () => [
    await user.status('GET', '/flavors/own'),
    await user.status('POST', '/servers', serverBody(cloud, { flavorRef: 'own' })),
  ];
  t.deepEqual(await reach(), [404, 400]);
  await admin.ok('POST', '/flavors/own/action', { addTenantAccess: { tenant: 'p1' } });
  t.deepEqual(await reach(), [200, 202]);
  const set = (client, extra_specs) => client.status('POST', '/flavors/own/os-extra_specs', { extra_specs });
  t.deepEqual(
    [await set(admin, { 'hw:cpu_pollicy': 'x' }), await set(admin, { 'shoal:root_disk': 'fast' })],
    [400, 400],
  );
  t.is(await set(clientOf(host, 85, 'admin'), { 'hw:cpu_pollicy': 1 }), 200);
  t.deepEqual((await user.get('/flavors/own')).flavor.extra_specs, { 'hw:cpu_pollicy': '1' });
});

test('fixed IPs: the old actions add and remove an address of a port', async (t) => {
  const { cloud, host } = await oneHost(t);
  const old = clientOf(host, 35);
  const { id } = await boot(host, cloud, { networks: 'auto' });
  const port = async () => (await old.get(`/servers/${id}/os-interface`)).interfaceAttachments[0];
  const before = await port();
  t.is(await old.act(id, { addFixedIp: { networkId: before.net_id } }), 202);
  t.is((await port()).fixed_ips.length, before.fixed_ips.length + 1);
  const remove = { removeFixedIp: { address: before.fixed_ips[0].ip_address } };
  t.deepEqual([await old.act(id, remove), await old.act(id, remove)], [202, 400]);
  t.is(await old.status('DELETE', '/os-security-groups/'), 404);
});

test('admin calls: external events, the audit log, and paths with an empty id', async (t) => {
  const { cloud, host } = await oneHost(t);
  const admin = clientOf(host, 35, 'admin');
  const ids = [(await boot(host, cloud)).id, crypto.randomUUID()];
  const events = ids.map((server_uuid) => ({ server_uuid, name: 'network-changed' }));
  const { status, body } = await admin.call('POST', '/os-server-external-events', { events });
  t.deepEqual([status, ...body.events.map(({ code }) => code)], [207, 200, 404]);
  t.like((await admin.get('/os-instance_usage_audit_log/2026-01-05 10:00:00')).instance_usage_audit_log, {
    period_beginning: '2025-12-01 00:00:00',
    period_ending: '2026-01-01 00:00:00',
    hosts_not_run: ['one'],
  });
  t.is(await admin.status('GET', '/os-instance_usage_audit_log/yesterday'), 400);
  t.is(await admin.status('GET', '/os-simple-tenant-usage/'), 404);
  t.is(await admin.status('DELETE', '/images/'), 404);
});
