/** How actions end, as the API and the command line report it, and what a failure or a revert leaves. */

import { once } from 'node:events';
import test from 'ava';
import { snapshotOf } from '../../agent/compute/disk/job-files.ts';
import { rootOf } from '../../agent/compute/record/disks.ts';
import { fixedFormats } from '../../agent/membership/formats.ts';
import { act as command, follow, historyOf } from '../../cli/server/instance-actions.ts';
import { openServices } from '../../proto/client/client.ts';
import { ShoalError } from '../../proto/error.ts';
import { until } from '../until.ts';
import { boot, clientOf, hostOf } from './calls.ts';
import { callApi, showServer, startCloud, untilGone, untilStatus } from './cloud.ts';

const liveMigration = { 'os-migrateLive': { host: null, block_migration: 'auto' } };

const setUp = async (t, names = ['a', 'b', 'c'], options = {}) => {
  const cloud = await startCloud(t);
  const hosts = {};
  for (const name of names) hosts[name] = await cloud.addHost(name, options);
  const server = await boot(hosts.a, cloud);
  const { id } = server;
  const own = hosts[hostOf(server)];
  const host = Object.values(hosts).find((other) => other !== own) ?? own;
  const user = clientOf(host, 93, 'admin');
  const transport = async ({ method, path, headers, body }) => {
    const options = { token: 'admin', headers, body: body && JSON.parse(body) };
    const answer = await host.call(method, path.replace('/compute', ''), options);
    if (answer.status >= 400)
      throw new ShoalError(answer.status === 404 ? 'NOT_FOUND' : 'CONFLICT', answer.text);
    return new Response(answer.text || null, answer);
  };
  const api = openServices(transport, { compute: '2.93' });
  /** As `--wait` does. Resolves with the failure, or with `done`. */
  const waitFor = ({ pending }) =>
    until('the end', () =>
      pending().then(
        (why) => !why && 'done',
        ({ message }) => message,
      ),
    );
  const act = async (action) => waitFor(await command(api, id, action));
  const failAt = (failing, code = 'INTERNAL') => {
    for (const { hypervisor } of Object.values(hosts))
      hypervisor.onStep = (step) => {
        if (step === failing) throw new ShoalError(code, `No ${step} today`);
      };
  };
  const cinder = async (method, path, body?) =>
    (await callApi(`${host.url}/volume/v3${path}`, method, { body })).body;
  const statusOf = async (volumeId) => (await cinder('GET', `/volumes/${volumeId}`)).volume?.status;
  const newVolume = async () => {
    const { volume } = await cinder('POST', '/volumes', { volume: { size: 1 } });
    await until('the volume', async () => (await statusOf(volume.id)) === 'available');
    return volume.id;
  };
  const volumes = `/servers/${id}/os-volume_attachments`;
  const attach = (volumeId, more) => user.call('POST', volumes, { volumeAttachment: { volumeId, ...more } });
  const detach = (volumeId) =>
    follow(
      api,
      id,
      api.compute.send('DELETE /servers/:serverId/os-volume_attachments/:volumeId', {
        serverId: id,
        volumeId,
      }),
    );
  const record = () => cloud.records.servers.get('p1', id);
  return {
    cloud,
    hosts,
    host,
    own,
    id,
    user,
    api,
    act,
    waitFor,
    failAt,
    statusOf,
    newVolume,
    volumes,
    attach,
    detach,
    record,
  };
};

test('results: an action that fails and leaves the server as it was ends with its reason', async (t) => {
  const { api, id, act, failAt } = await setUp(t);
  for (const [step, action] of Object.entries({ twin: liveMigration, suspend: { suspend: null } })) {
    failAt(step);
    const where = step === 'twin' ? ' \\(on host \\w\\)' : '';
    t.regex(
      await act(action),
      new RegExp(`^The action failed, and the server is ACTIVE. No ${step} today${where}$`),
    );
  }
  failAt(undefined);
  t.is(await act(liveMigration), 'done');
  t.deepEqual(
    (await historyOf(api, id)).map(({ action, reason }) => [action, reason?.replace(/host \w/, 'host H')]),
    [
      ['live-migration', undefined],
      ['suspend', 'No suspend today'],
      ['live-migration', 'No twin today (on host H)'],
      ['create', undefined],
    ],
  );
});

test('results: a failure is reported even if its host dies before it has logged the end', async (t) => {
  const { cloud, act, failAt } = await setUp(t);
  const events = cloud.tables.rows({ name: 'server-event' });
  const { put } = events;
  events.put = async (id, key, event) => (event.kind === 'end' ? undefined : put(id, key, event));
  failAt('twin');
  t.regex(await act(liveMigration), /No twin today/);
});

test('results: a volume that cannot be attached is refused, and one that the guest keeps is in use again', async (t) => {
  const { cloud, user, volumes, waitFor, failAt, statusOf, newVolume, attach, detach, act } = await setUp(t);
  const volumeId = await newVolume();
  failAt('attach');
  t.regex(
    (await attach(volumeId)).body.conflictingRequest.message,
    /Cannot attach volume .* No attach today/,
  );
  t.deepEqual([await statusOf(volumeId), (await user.get(volumes)).volumeAttachments], ['available', []]);
  failAt('detach', 'TIMEOUT');
  t.is((await attach(volumeId)).status, 200);
  const detaching = await detach(volumeId);
  t.truthy(await detaching.pending());
  await cloud.fastForwardUntil('it gives up', async () => (await statusOf(volumeId)) === 'in-use');
  t.regex(await waitFor(detaching), /No detach today/);
  t.is(await act({ suspend: null }), 'done');
});

test('revert: it takes back the flavor, and none of the changes to volumes since the resize', async (t) => {
  const { host, id, user, volumes, act, waitFor, statusOf, newVolume, attach, detach, record } =
    await setUp(t);
  const [kept, removed, added] = [await newVolume(), await newVolume(), await newVolume()];
  for (const volumeId of [kept, removed]) await attach(volumeId, { delete_on_termination: true });
  t.is(await act({ resize: { flavorRef: '84' } }), 'done');
  await user.ok('PUT', `${volumes}/${kept}`, {
    volumeAttachment: { volumeId: kept, delete_on_termination: false },
  });
  t.is((await attach(added)).status, 200);
  t.is(await waitFor(await detach(removed)), 'done');
  t.is(await act({ revertResize: null }), 'done');
  t.is((await record()).flavor.id, '42');
  t.deepEqual(
    (await user.get(volumes)).volumeAttachments.map(({ volumeId }) => volumeId),
    [kept, added],
  );
  await user.ok('DELETE', `/servers/${id}`);
  await untilGone(host, id);
  t.deepEqual(await Promise.all([kept, removed, added].map(statusOf)), [
    'available',
    'available',
    'available',
  ]);
});

test('delete: a volume whose detach was accepted is kept, whatever it was marked with', async (t) => {
  const { host, id, user, failAt, statusOf, newVolume, attach, detach } = await setUp(t);
  const volumeId = await newVolume();
  await attach(volumeId, { delete_on_termination: true });
  failAt('detach', 'TIMEOUT');
  await detach(volumeId);
  await user.ok('DELETE', `/servers/${id}`);
  await untilGone(host, id);
  t.is(await statusOf(volumeId), 'available');
});

test('delete: a snapshot that an interrupted job left goes with its root disk', async (t) => {
  const { cloud, host, id, user, act, record } = await setUp(t, ['a']);
  const leaveSnapshot = async () =>
    cloud.disks.onHost(host.id).snapshot(snapshotOf(rootOf(await record()).id));
  t.is(await act({ shelve: null }), 'done');
  t.is(await act({ unshelve: null }), 'done');
  await leaveSnapshot();
  t.is(await act({ rebuild: { imageRef: cloud.image.id } }), 'done');
  t.deepEqual(cloud.disks.stored(), [rootOf(await record()).id]);
  await leaveSnapshot();
  await user.ok('DELETE', `/servers/${id}`);
  await untilGone(host, id);
  t.deepEqual(cloud.disks.stored(), []);
});

test('upgrade: while an old host could revert a resize, the volumes cannot be changed', async (t) => {
  const { user, volumes, act, statusOf, newVolume, attach } = await setUp(t, ['a'], {
    formats: fixedFormats(4),
  });
  const [old, added] = [await newVolume(), await newVolume()];
  await attach(old);
  t.is(await act({ resize: { flavorRef: '84' } }), 'done');
  const change = { volumeAttachment: { volumeId: old, delete_on_termination: true } };
  const statuses = [
    (await attach(added)).status,
    await user.status('PUT', `${volumes}/${old}`, change),
    await user.status('DELETE', `${volumes}/${old}`),
  ];
  t.deepEqual([statuses, await statusOf(added)], [[409, 409, 409], 'available']);
});

test('upgrade: a server that an earlier release left in a failed rescue comes back', async (t) => {
  const { cloud, own, id, act } = await setUp(t, ['a']);
  const disk = { storage: 'local', sizeBytes: 2 ** 30 };
  const disks = [
    {
      ...disk,
      id: crypto.randomUUID(),
      role: 'rescue',
      origin: { kind: 'image', imageId: 'gone' },
      state: 'attaching',
    },
    {
      ...disk,
      id: 'root',
      role: 'root',
      origin: { kind: 'image', imageId: cloud.image.id },
      state: 'attached',
    },
  ];
  await cloud.records.servers.change('p1', id, (server) => ({
    ...server,
    disks,
    mode: 'rescued',
    vmState: 'error',
  }));
  t.is(await act({ reboot: { type: 'HARD' } }), 'done');
  t.like(own.hypervisor.disk.get(id), { power: 'running', definition: { disks: [{ id: 'root' }] } });
});

for (const way of [{ unrescue: null }, { reboot: { type: 'HARD' } }])
  test(`recovery: after a failed rescue, ${Object.keys(way)} boots the server's own disk`, async (t) => {
    const { cloud, host, own, id, act } = await setUp(t, ['a']);
    const { disk } = own.hypervisor;
    disk.get(id).files.root = 'data';
    const image = await cloud.addImage({}, Buffer.from('rescue'));
    own.hypervisor.onStep = (step) => (step === 'stopped' ? cloud.images.discard(image.id) : undefined);
    t.regex(await act({ rescue: { rescue_image_ref: image.id } }), /the server is ERROR. .*image/);
    t.is(await act(way), 'done');
    await untilStatus(host, id, 'ACTIVE');
    t.deepEqual([disk.get(id).power, disk.get(id).files], ['running', { root: 'data' }]);
  });

test('recovery: a server that cannot start with its new flavor has the old one again', async (t) => {
  const { own, id, act, failAt, record } = await setUp(t, ['a']);
  const { disk } = own.hypervisor;
  disk.get(id).files.root = 'data';
  failAt('running');
  t.regex(await act({ resize: { flavorRef: '2' } }), /ERROR. No running today/);
  failAt(undefined);
  t.is(await act({ reboot: { type: 'HARD' } }), 'done');
  t.deepEqual([(await record()).flavor.id, disk.get(id).files], ['42', { root: 'data' }]);
});

test('power off: it gives the guest no time, completes a shutdown and fails a reboot', async (t) => {
  const { own, id, api, act, waitFor } = await setUp(t, ['a']);
  const { setPower } = own.hypervisor;
  let isIgnored = false;
  // This guest ignores the power button.
  own.hypervisor.setPower = async (machineId, power, options) => {
    if (!options?.graceMs) return setPower(machineId, power, options);
    isIgnored = true;
    await once(options.signal, 'abort');
    throw options.signal.reason;
  };
  for (const [gentle, outcome] of [
    [{ 'os-stop': null }, /^done$/],
    [{ reboot: { type: 'SOFT' } }, /A power-off interrupted it/],
  ]) {
    isIgnored = false;
    const waiting = await command(api, id, gentle);
    await until('the power button', () => isIgnored);
    t.is(await act({ 'shoal-powerOff': null }), 'done');
    t.is(await own.hypervisor.power(id), 'stopped');
    t.regex(await waitFor(waiting), outcome);
    t.is(await act({ 'os-start': null }), 'done');
  }
});

test('results: a failover is in the history, and completes the task that it interrupted', async (t) => {
  const { cloud, host, own, id, api, waitFor } = await setUp(t);
  own.hypervisor.onStep = () => Promise.reject(new ShoalError('TIMEOUT', 'It is dying'));
  const stopping = await command(api, id, { 'os-stop': null });
  await own.kill();
  await cloud.expireLeasesUntil(
    'the failover',
    async () => (await cloud.records.servers.get('p1', id)).host !== own.id,
  );
  await untilStatus(host, id, 'SHUTOFF');
  t.is(await waitFor(stopping), 'done');
  t.like(await historyOf(api, id), [
    { action: 'evacuate', user_id: null, message: null },
    { action: 'stop' },
  ]);
});

test('results: a failover completes a hard reboot from ERROR', async (t) => {
  const { cloud, host, own, id, api, user, record } = await setUp(t);
  await user.act(id, { 'os-resetState': { state: 'error' } });
  own.hypervisor.onStep = () => Promise.reject(new ShoalError('TIMEOUT', 'It is dying'));
  await command(api, id, { reboot: { type: 'HARD' } });
  await own.kill();
  await cloud.expireLeasesUntil('the failover', async () => (await record()).host !== own.id);
  await until('its arrival', async () => (await record()).taskState === null);
  t.is((await showServer(host, id)).status, 'ACTIVE');
});

test('results: a server stays in ERROR if its host comes back before its evacuation', async (t) => {
  const { cloud, hosts, host, own, id, api, act, waitFor, failAt } = await setUp(t, ['a', 'b']);
  failAt('stopped');
  t.regex(await act({ rebuild: { imageRef: cloud.image.id } }), /ERROR. No stopped today/);
  await own.kill();
  const evacuating = await command(api, id, { evacuate: {} });
  const { keyValue, directory, hypervisor } = own;
  await cloud.addHost(hosts.a === own ? 'a' : 'b', { keyValue, directory, hypervisor });
  t.regex(await waitFor(evacuating), /ERROR. The host came back/);
  const message = `No stopped today (on host ${hosts.a === own ? 'a' : 'b'})`;
  t.like(await showServer(host, id), { status: 'ERROR', fault: { message } });
  failAt(undefined);
  t.is(await act({ reboot: { type: 'HARD' } }), 'done');
});

test('results: a task is not tried for ever, and a source that cannot stop ends the resize', async (t) => {
  const { cloud, id, api, act, waitFor, failAt, record } = await setUp(t, ['a']);
  failAt('stopped');
  t.regex(await act({ resize: { flavorRef: '84' } }), /ACTIVE. No stopped today/);
  failAt('export', 'TIMEOUT');
  const copying = await command(api, id, { createImage: { name: 'copy' } });
  await cloud.fastForwardUntil('it gives up', async () => (await record()).taskState === null);
  t.regex(await waitFor(copying), /ACTIVE. No export today/);
});

test('results: a detach ends even if the stopped machine can never be defined', async (t) => {
  const { cloud, host, id, act, waitFor, failAt, statusOf, newVolume, attach, detach, record } = await setUp(
    t,
    ['a'],
  );
  const volumeId = await newVolume();
  await attach(volumeId);
  t.is(await act({ 'os-stop': null }), 'done');
  failAt('define', 'TIMEOUT');
  const detaching = await detach(volumeId);
  await cloud.fastForwardUntil('it gives up', async () => (await record()).disks.length === 1);
  t.is(await waitFor(detaching), 'done');
  t.is(await statusOf(volumeId), 'available');
  t.like(await showServer(host, id), { status: 'ERROR', fault: { message: 'No define today' } });
  failAt(undefined);
  t.is(await act({ reboot: { type: 'HARD' } }), 'done');
});

test('live migration: a target that takes minutes to get ready, and times out once, still gets the server', async (t) => {
  const { cloud, hosts, own, id, api, waitFor } = await setUp(t);
  const ready = Promise.withResolvers();
  t.teardown(ready.resolve);
  const timeouts = [new ShoalError('TIMEOUT', 'QEMU is slow')];
  for (const { hypervisor } of Object.values(hosts))
    hypervisor.onStep = async (step) => {
      if (step !== 'twin') return;
      await ready.promise;
      if (timeouts.length > 0) throw timeouts.pop();
    };
  const moving = await command(api, id, liveMigration);
  for (let seconds = 0; seconds < 150; seconds += 3) {
    cloud.skipTime(3_000, 3_000);
    await moving.pending();
  }
  ready.resolve();
  t.is(await waitFor(moving), 'done');
  await until('it has left', () => !own.hypervisor.disk.has(id));
});
