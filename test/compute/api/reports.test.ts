/** What the API reports of a server's past and present: usage, instance actions and diagnostics. */
import test from 'ava';
import { showDiagnostics } from '../../../agent/compute/api/serve-diagnostics.ts';
import { openHistory } from '../../../agent/compute/record/history.ts';
import { fakePrincipal } from '../../fake/http.ts';
import { aFlavor, aServer } from '../samples.ts';
import { nowMs, nowText, uuidOf, withStoredServers } from './stored-servers.ts';

const hourMs = 3_600_000;
const atHour = (hour) => `1970-01-01T0${hour}:00:00.000000`;

test('usage counts the hours of each server within the period, at its size', async (t) => {
  const { admin, user, store, answers } = await withStoredServers(t);
  const flavor = { ...aFlavor, vcpus: 2, ephemeralGiB: 4 };
  const ran = (digit, from, to?, projectId = 'p1') =>
    store({
      id: uuidOf(digit),
      projectId,
      flavor,
      launchedAtMs: from && from * hourMs,
      ...(to && { vmState: 'deleted', updatedAtMs: to * hourMs }),
    });
  for (const each of [
    [0, 6, null, 'p2'],
    [2, 3],
    [1, 1, 4],
    [3, 1, 2],
    [4, 7],
    [5, null],
  ])
    await ran(...each);
  const path = '/os-simple-tenant-usage';
  const period = `?start=${atHour(2)}&end=${atHour(6)}`;
  const { server_usages, ...totals } = (await user().get(`${path}/p1${period}`)).tenant_usage;
  t.deepEqual(totals, {
    tenant_id: 'p1',
    start: atHour(2),
    stop: atHour(6),
    total_hours: 5,
    total_vcpus_usage: 10,
    total_memory_mb_usage: 640,
    total_local_gb_usage: 25,
  });
  t.like(server_usages, [
    { hours: 2, started_at: atHour(1), ended_at: atHour(4), state: 'terminated', uptime: 3 * 3600 },
    { hours: 3, ended_at: null, state: 'active', uptime: nowMs / 1000 - 3 * 3600 },
  ]);
  for (const [minor, query, expected] of [
    [40, '&detailed=0', 'p1 undefined,p2 undefined'],
    [39, '&detailed=1&limit=1', 'p1 2,p2 1'],
    [40, `&detailed=1&limit=1&marker=${uuidOf(1)}`, 'p1 1'],
  ]) {
    const { tenant_usages } = await admin(minor).get(path + period + query);
    t.is(tenant_usages.map((one) => `${one.tenant_id} ${one.server_usages?.length}`).join(), expected);
  }
  for (const query of ['', '?end=2030-01-01'])
    t.like((await user().get(`${path}/p1${query}`)).tenant_usage, { stop: nowText, total_hours: 0 });
  t.deepEqual(await admin().get(`${path}/p3`), { tenant_usage: {} });
  for (const query of ['start=2026-03-10', 'end=2020-01-01', 'x=1'])
    await answers(user(), [400, `GET ${path}/p1?${query}`]);
  await answers(user(), [403, `GET ${path}/p2`]);
});

test('the audit log is that of the last whole month, in which no host has run', async (t) => {
  const { admin, answers } = await withStoredServers(t);
  const path = '/os-instance_usage_audit_log';
  t.like((await admin().get(path)).instance_usage_audit_logs, {
    period_beginning: '2026-02-01 00:00:00',
    overall_status: '0 of 1 hosts done. 0 errors.',
  });
  await answers(admin(), [200, `GET ${path}/2026-01-05 10:00:00.123`]);
  for (const time of ['2026-13-05 10:00:00', '2026-01-05 10:00', '+002026-01-05 10:00:00'])
    await answers(admin(), [400, `GET ${path}/${time}`]);
});

const withAction = async (t) => {
  const rig = await withStoredServers(t);
  const history = openHistory({ ...rig, tables: rig.cloud.tables });
  /** A server with the action `r` of 2 o'clock. Resolves with the path of its actions. */
  const storeAction = async (action, changes = {}, ...events) => {
    const { id } = await rig.store({ updatedAtMs: 3 * hourMs, ...changes });
    const asked = {
      kind: 'action',
      name: 'stop',
      requestId: 'r',
      userId: 'u',
      projectId: 'p1',
      task: 0,
      host: null,
    };
    for (const event of [action, ...events]) await history.add(id, { ...asked, atMs: 2 * hourMs, ...event });
    return `/servers/${id}/os-instance-actions`;
  };
  return { ...rig, storeAction };
};

test('an instance action ends as the log says, or else as the record and its host imply', async (t) => {
  const { admin, storeAction } = await withAction(t);
  const busy = { taskState: 'powering-off' };
  const end = (hour, fault = null) => ({ kind: 'end', atMs: hour * hourMs, fault, host: 'other' });
  for (const [result, hour, host, ...stored] of [
    ['Success', 2, '', { task: null }],
    ['Success', 3, 'one', {}],
    ['Success', 2, 'one', {}, { updatedAtMs: 0 }],
    ['Error', 3, 'one', {}, { failures: [{ of: 0, message: 'why' }] }],
    ['Error', 4, 'other', {}, {}, end(4, 'why')],
    ['Success', 2, 'other', {}, {}, end(1)],
    [null, null, '', {}, busy, { ...end(4), task: 1 }],
    ['Success', 3, 'one', {}, { ...busy, vmState: 'deleted' }],
    ['Error', 3, 'gone', {}, { ...busy, host: 'gone' }],
    [null, null, '', {}, { ...busy, host: 'gone', wanted: 'deleted' }],
  ]) {
    const { instanceAction } = await admin().get(`${await storeAction(...stored)}/r`);
    const events = [{ result, host, finish_time: hour && atHour(hour) }];
    t.like(instanceAction, { updated_at: atHour(hour ?? 2), events }, JSON.stringify(stored));
    t.is(Boolean(instanceAction.events[0].details), result === 'Error');
  }
});

test("instance actions have Nova's event names, and their fields, filters and pages by microversion", async (t) => {
  const { admin, user, answers, addedIn, storeAction } = await withAction(t);
  const eventOf = ({ instanceAction }) => instanceAction.events?.[0];
  for (const [name, event] of Object.entries({
    create: 'compute__do_build_and_run_instance',
    delete: 'compute_terminate_instance',
    lock: 'api_lock',
    unlock: 'api_unlock',
    attach_volume: 'compute_attach_volume',
  }))
    t.like(eventOf(await user(51).get(`${await storeAction({ name })}/r`)), { event, traceback: undefined });
  const path = await storeAction({}, { host: null }, { requestId: 's', atMs: 5 * hourMs });
  t.is(eventOf(await user(50).get(`${path}/r`)), undefined);
  t.is(eventOf(await admin(50).get(`${path}/r`)).traceback, null);
  t.deepEqual(await addedIn(58, `${path}/r`), { updated_at: atHour(3) });
  t.deepEqual(await addedIn(62, `${path}/r`, eventOf), { host: '', hostId: '' });
  t.deepEqual(await addedIn(84, `${path}/r`, eventOf), { details: null });
  for (const [minor, query, ids] of [
    [57, 'limit=1&x=1', 's,r'],
    [58, 'marker=s', 'r'],
    [58, `changes-since=${atHour(4)}`, 's'],
  ])
    t.is(
      (await user(minor).get(`${path}?${query}`)).instanceActions.map((one) => one.request_id).join(),
      ids,
    );
  await answers(
    user(58),
    [400, `GET ${path}?x=1`],
    [404, `GET ${path}/x`],
    [204, `DELETE ${path.replace(/\/os-.*/, '')}`],
  );
  await answers(admin(21), [200, `GET ${path}`]);
});

test("diagnostics are in libvirt's form before 2.48, and in the standard one since", async (t) => {
  const traffic = (n) => ({ bytes: n, packets: n + 1, errors: n + 2, dropped: n + 3 });
  const disk = { readBytes: 1, reads: 2, writtenBytes: 3, writes: 4, errors: 5 };
  const found = {
    uptimeSeconds: 9,
    residentMiB: 200,
    cpuSeconds: [1.5],
    disks: [disk, disk],
    nics: { a: { received: traffic(10), sent: traffic(20) } },
  };
  const show = async (minor, changes = {}) => {
    const context = {
      servers: { show: async () => aServer({ host: 'h', vmState: 'active', ...changes }) },
      members: new Map([['h', { state: 'alive' }]]),
      network: { ports: { ofDevice: async () => [{ id: 'a', macAddress: 'mac' }, { id: 'b' }] } },
      probes: { diagnose: async () => found },
    };
    return (await showDiagnostics(context, { params: {}, principal: fakePrincipal('admin') }, minor)).body;
  };
  t.like(await show(47), {
    memory: 131_072,
    'memory-rss': 204_800,
    cpu0_time: 1.5e9,
    vda_read: 1,
    vdb_write_req: 4,
    tapa_rx: 10,
    tapa_rx_packets: 11,
    tapa_tx_errors: 22,
    tapa_tx_drop: 23,
  });
  t.like(await show(48), {
    state: 'running',
    driver: 'libvirt',
    hypervisor: 'qemu',
    hypervisor_os: 'linux',
    config_drive: true,
    num_nics: 2,
    memory_details: { maximum: 128, used: 128 },
    cpu_details: [{ id: 0, time: 1.5e9, utilisation: null }],
    disk_details: [{ read_bytes: 1, read_requests: 2, write_bytes: 3, write_requests: 4, errors_count: 5 }],
    nic_details: [
      { mac_address: 'mac', rx_octets: 10, rx_packets: 11, tx_errors: 22, tx_drop: 23, tx_rate: null },
      { rx_octets: null, tx_packets: null, rx_errors: null, tx_drop: null },
    ],
  });
  t.like(await show(48, { vmState: 'paused', hasConfigDrive: false }), {
    state: 'paused',
    config_drive: false,
  });
  await t.throwsAsync(show(48, { host: 'gone' }), { message: /Cannot get the diagnostics/ });
});
