/** Drills in one process: the real services and restores on fake hosts, and a real archive in a folder. */
import { renameSync, rmSync } from 'node:fs';
import test from 'ava';
import { type Drills, openDrills } from '../../agent/backup/drill/open-drills.ts';
import { frame } from '../../agent/http/frame.ts';
import { ShoalError } from '../../proto/error.ts';
import { dayMs } from '../../proto/units.ts';
import { boot } from '../compute/calls.ts';
import { callApi } from '../compute/cloud.ts';
import { startApi } from '../fake/http.ts';
import { untilSettled } from '../fake/idle.ts';
import { filesIn } from './archive/rig.ts';
import { openRestoreRig } from './restore-rig.ts';

const admin = 'admin:p0';

const openRig = async (t) => {
  const rig = await openRestoreRig(t);
  const { cloud, api, a, home, hosts, world, folder } = rig;
  home.target.drillTimeoutMs = 2_000;
  /** `copies` has each machine whose guest agent was asked, with the word on its root disk. `skippedMs` moves the drills' clock. */
  const guests = {
    hasAgent: true,
    hasLeft: false,
    copies: new Map(),
    beforePing: async () => {},
    skippedMs: 0,
    freeBytes: 1e12,
    unlisted: [],
  };
  a.hypervisor.pingGuest = async (id) => {
    const copy = await api.compute.rewinds.find(id);
    guests.copies.set(id, { ...copy, word: rig.read(copy.disks[0].id) });
    await guests.beforePing();
    return guests.hasAgent;
  };
  const paced = [];
  const drillers = [];
  const addDriller = async ({ parts }) => {
    const { disks, runtime } = parts;
    const clock = { ...runtime.clock, monotonicMs: () => runtime.clock.monotonicMs() + guests.skippedMs };
    parts.archives = { ...home.archives, ...parts.archives, pace: async (_, bytes) => paced.push(bytes) };
    parts.disks = {
      ...disks,
      async *readPortable(disk, readChunk) {
        for (const piece of [...disk.pieces, ...guests.unlisted]) await readChunk(piece);
        yield* cloud.disks.onHost(api.id).readPortable(disk);
      },
    };
    let drills: Drills;
    const served = await startApi((http) => {
      drills = openDrills({
        ...parts,
        runtime: { ...runtime, clock },
        storage: () => ({ freeBytes: guests.freeBytes }),
        servers: { ...parts.servers, walk: () => walk() },
        site: { whyNoBackups() {}, hasLeft: () => guests.hasLeft },
        guests: api.compute.guests,
        whyNoSpareRoom: api.compute.whyNoSpareRoom,
        tables: cloud.tables,
        gossip: { publish() {}, subscribe() {} },
        http: frame(http, parts.journal),
      });
    });
    drills.start();
    t.teardown(() => Promise.all([drills.stop(), served.stop()]));
    drillers.push({ ...drills, url: served.url });
  };
  async function* walk() {
    for (const id of ['p1', 'p2', ...world.sealed.keys()]) yield* await api.compute.rewinds.list(id);
  }
  await addDriller(hosts[0]);
  const call = (method, path, body?, token = admin, { url } = drillers.at(-1)) =>
    callApi(`${url}/cluster/v1/backup/drills${path}`, method, { body, token });
  const show = async (id, token?) => (await call('GET', `?server=${id}`, undefined, token)).body.drills[0];
  const ended = (id) =>
    untilSettled('the drill has ended', async () => {
      const drill = await show(id);
      return ['idle', 'postponed'].includes(drill.state) && drill;
    });
  return {
    ...{ ...rig, guests, paced, drillers, addDriller, call, show, ended },
    async drill(id) {
      const answer = await call('POST', '', { servers: [id] });
      if (answer.status !== 202) throw new Error(answer.text);
      return ended(id);
    },
    setCheck: (id, value) =>
      rig.nova.call('POST', `/servers/${id}/metadata`, { metadata: { 'shoal:drill': value } }),
    alerts: (count) =>
      untilSettled(
        `${count} findings`,
        () => drillers.at(-1).findings().length === count && drillers.at(-1).findings(),
      ),
    leftovers: async () => [
      ...world.sealed.keys(),
      ...(
        await Promise.all([...guests.copies.values()].map(({ projectId }) => rig.ownedBy(projectId)))
      ).flat(),
      ...rig.stagedDisks(),
      ...filesIn(folder, '**/holds/*'),
    ],
  };
};

test("drill: a stopped server boots from the target outside its owner's quota, and only the owner and admins see that", async (t) => {
  const rig = await openRig(t);
  const { id } = await rig.newServer();
  await rig.writeAll(id, 'saved');
  await rig.nova.act(id, { 'os-stop': null });
  await rig.reaches(id, 'SHUTOFF');
  await rig.backUp();
  await rig.writeAll(id, 'later');
  const quota = { body: { quota_set: { instances: 1 } }, token: admin };
  t.is((await rig.api.call('PUT', '/v2.1/os-quota-sets/p1', quota)).status, 200);

  const drill = await rig.drill(id);
  t.like(drill, { target: 'offsite', bootedAtMs: drill.result.atMs, result: { status: 'passed' } });
  const [[copyId, copy], ...others] = rig.guests.copies;
  t.like(copy, { word: 'saved', guestUuid: id, metadata: { 'shoal:failover': 'false' } });
  t.deepEqual([others, await rig.leftovers()], [[], []]);
  t.is(rig.paced.filter((bytes) => bytes === 500).length, 4);

  t.deepEqual(await rig.show(id, 'reader:p1'), { ...drill, target: null });
  t.is(await rig.show(id, 'member:p2'), undefined);
  t.deepEqual((await rig.call('GET', '', undefined, 'member:p2')).body.drills, []);
  const screen = (token) => rig.call('GET', `/${id}/screenshot`, undefined, token);
  t.is(atob((await screen('member:p1')).body.png), `the screen of ${copyId}`);
  t.deepEqual([(await screen('member:p2')).status, (await screen('reader:p1')).status], [404, 403]);
  t.is((await rig.call('POST', '', { servers: ['other'] })).status, 404);
});

test('drill: silence fails a guest with a known agent or a port, or with an original on the network', async (t) => {
  const rig = await openRig(t);
  const { network } = await rig.neutron('POST', '/networks', { network: {} });
  await rig.neutron('POST', '/subnets', {
    subnet: { network_id: network.id, cidr: '10.9.0.0/24', ip_version: 4 },
  });
  const { id } = await boot(rig.api, rig.cloud, { networks: [{ uuid: network.id }] });
  await rig.backUp();
  const resultWith = async (hasAgent) => {
    rig.guests.hasAgent = hasAgent;
    return (await rig.drill(id)).result;
  };
  const [original] = (await rig.neutron('GET', `/ports?device_id=${id}`)).ports;
  for (const answersArp of [true, false]) {
    rig.a.fabric.probe = async () => answersArp;
    t.like(await resultWith(false), { status: 'unchecked', hasScreenshot: true });
  }
  rig.a.fabric.probe = async (portId) => portId === original.id;
  t.like(await resultWith(false), {
    status: 'failed',
    reason: 'The server answers ARP, but its copy did not after 2 s',
  });
  t.is((await rig.show(id)).bootedAtMs, null);
  t.is((await resultWith(true)).status, 'passed');
  t.like(await resultWith(false), { status: 'failed', reason: 'The guest agent did not answer within 2 s' });
  t.like((await rig.alerts(1))[0], { code: 'BACKUP_DRILL_FAILED', subject: { type: 'server', id } });
  t.regex((await rig.show(id, 'member:p1')).result.consoleLog, /shoal-guest/);
  t.is((await rig.show(id, 'reader:p1')).result.consoleLog, undefined);

  for (const value of ['0', '65536', '22 ', 'copy']) t.is((await rig.setCheck(id, value)).status, 400);
  await rig.setCheck(id, '443');
  rig.a.fabric.probe = async (portId, tcpPort) => portId === original.id || tcpPort !== 443;
  t.like(await resultWith(true), { status: 'failed', reason: 'Port 443 did not answer within 2 s' });
  await rig.setCheck(id, 'false');
  rig.drillers[0].refresh();
  await rig.alerts(0);
});

test('drill: only a host that keeps refusing to ask the guest leaves it unchecked, and not one that is starting', async (t) => {
  const rig = await openRig(t);
  const { id } = await rig.newServer();
  await rig.backUp();
  let refusals = 2;
  rig.guests.beforePing = async () => {
    if (refusals-- <= 0) return;
    rig.guests.skippedMs += 10_000;
    throw new ShoalError('NOT_IMPLEMENTED', 'This agent has no such call');
  };
  t.is((await rig.drill(id)).result.status, 'passed');
  refusals = Number.POSITIVE_INFINITY;
  t.like((await rig.drill(id)).result, {
    status: 'unchecked',
    reason: 'The guest agent cannot be checked. This agent has no such call',
  });
});

test('drill: a guest whose agent froze it for the backup must answer at its first drill', async (t) => {
  const rig = await openRig(t);
  const { id } = await boot(rig.api, rig.cloud);
  rig.a.hypervisor.disk.get(id).agent = { holders: new Set() };
  await rig.backUp();
  rig.guests.hasAgent = false;
  // A copy that cannot be deleted does not hold the result back.
  const servers = rig.hosts[0].parts.kinds.find(({ kind }) => kind === 'server');
  servers.remove = () => Promise.reject(new ShoalError('CONFLICT', 'It is stuck'));
  t.is((await rig.drill(id)).result.status, 'failed');
  t.like(await rig.hosts[0].parts.sealedProjects.list(), [{ isEnding: true }]);
});

test('drill: lost data or a lost manifest fails it, and a target that is down or a lack of room only postpones it', async (t) => {
  const rig = await openRig(t);
  const { id } = await boot(rig.api, rig.cloud);
  t.like(await rig.drill(id), { postponedBecause: 'There is no backup yet', result: null });
  await rig.backUp();
  const { id: newestId } = await rig.backUp();

  const whileAway = async () => {
    renameSync(rig.folder, `${rig.folder}-away`);
    return rig.drill(id).finally(() => renameSync(`${rig.folder}-away`, rig.folder));
  };
  t.like(await whileAway(), { state: 'postponed', result: null });
  t.false((await rig.show(id, 'member:p1')).postponedBecause.includes(rig.folder));
  rig.guests.freeBytes = 1_999;
  t.regex((await rig.drill(id)).postponedBecause, /too little free storage/);
  rig.guests.freeBytes = 1e12;
  rig.home.target.drillMemoryBytes = 2 ** 20;
  t.like((await rig.drill(id)).result, {
    status: 'unchecked',
    reason: 'It has more memory than drills may use',
  });
  rig.home.target.drillMemoryBytes = null;
  t.deepEqual([rig.guests.copies.size, rig.drillers[0].findings()], [0, []]);

  rig.world.before = () => Promise.reject(new ShoalError('DAMAGED', 'An object is missing'));
  const { result } = await rig.drill(id);
  t.like(result, { status: 'failed', backup: newestId, hasScreenshot: false });
  t.regex(result.reason, /is damaged.*An object is missing/);
  t.like(await whileAway(), { state: 'postponed', result });
  await rig.alerts(1);
  rig.guests.hasLeft = true;
  t.deepEqual(rig.drillers[0].findings(), [], 'no drill could end it at a site that has left');
  rig.guests.hasLeft = false;

  rig.world.before = async () => {};
  t.is((await rig.drill(id)).result.status, 'passed');
  await rig.alerts(0);
  // Only the cluster has this chunk of the disk.
  rig.guests.unlisted.push({ id: 'f'.repeat(64), length: 500 });
  t.regex((await rig.drill(id)).result.reason, /is damaged.*lacks chunk f+/);
  rig.guests.unlisted.pop();
  for (const path of filesIn(rig.folder, `**/${newestId}*`)) rmSync(path);
  t.like((await rig.drill(id)).result, { status: 'failed', backup: newestId });
  t.deepEqual(await rig.leftovers(), []);
});

test('drill: a backup that has only an earlier copy of its volume fails it', async (t) => {
  const rig = await openRig(t);
  const { id, volumeId } = await rig.newServer();
  const warnings = [`Cannot back up volume ${volumeId} of project p1`];
  await rig.backUp({ facts: { warnings, startedAtMs: Date.now() + 60_000 } });
  const { result } = await rig.drill(id);
  t.is(result.status, 'failed');
  t.regex(result.reason, /^The backup is incomplete. volume data: This backup could not capture it/);
  t.like(result, { isComplete: false, whole: { server: 1 } });
  t.regex(result.missing.join(), /^volume data: This backup could not capture it/);
});

test('drill: two hosts on a schedule drill each server once, one at a time', async (t) => {
  const rig = await openRig(t);
  await boot(rig.api, rig.cloud);
  await boot(rig.api, rig.cloud, {}, { token: 'member:p2' });
  await rig.backUp();
  await rig.addDriller(rig.hosts[0]);
  const projectCounts = [];
  rig.guests.beforePing = async () => projectCounts.push(rig.world.sealed.size);
  rig.home.target.drillEveryMs = dayMs;
  await untilSettled('both have passed', async () => {
    for (const { refresh } of rig.drillers) refresh();
    const { drills } = (await rig.call('GET', '')).body;
    return drills.every(({ state, bootedAtMs }) => state === 'idle' && bootedAtMs);
  });
  t.deepEqual([projectCounts, await rig.leftovers()], [[1, 1], []]);
});

test('drill: one that is stuck alerts after 2 days, until it ends', async (t) => {
  const rig = await openRig(t);
  const { id } = await rig.newServer();
  await rig.backUp();
  const [reached, released] = [Promise.withResolvers(), Promise.withResolvers()];
  rig.world.before = async () => {
    if (rig.world.sealed.size === 0) return;
    reached.resolve();
    await released.promise;
  };
  await rig.call('POST', '', {});
  await reached.promise;
  t.deepEqual(rig.drillers[0].findings(), []);
  const { clock } = rig.hosts[0].parts.runtime;
  const [alert] = await untilSettled('it alerts', () => {
    const before = clock.monotonicMs;
    clock.monotonicMs = () => before() + dayMs;
    rig.drillers[0].refresh();
    return rig.drillers[0].findings().length > 0 && rig.drillers[0].findings();
  });
  t.like(alert, { code: 'BACKUP_DRILL_FAILED', subject: { id } });
  t.regex(JSON.stringify(alert), /for over 2 days/);
  released.resolve();
  t.is((await rig.ended(id)).result.status, 'passed');
  t.deepEqual(await rig.alerts(0), []);
});

for (const step of ['fetch', 'boot'])
  test(`drill: when its host dies during the ${step}, another finishes it and nothing is left`, async (t) => {
    const rig = await openRig(t);
    const { id } = await rig.newServer();
    await rig.backUp();
    let isReached = false;
    const reach = async () => {
      isReached = rig.world.sealed.size > 0;
      if (isReached) throw new ShoalError('UNREACHABLE', 'The host is down');
    };
    if (step === 'fetch') rig.world.before = reach;
    else rig.guests.beforePing = reach;
    await rig.call('POST', '', {});
    await untilSettled(`the ${step}`, () => isReached);
    await rig.drillers[0].stop();
    await rig.hosts[0].stop();
    t.is(filesIn(rig.folder, '**/holds/*').length, step === 'fetch' ? 1 : 0);
    rig.world.before = rig.guests.beforePing = async () => {};
    await rig.replaceHost();
    await rig.addDriller(rig.hosts[1]);
    t.is((await rig.ended(id)).result.status, 'passed');
    t.deepEqual([rig.guests.copies.size, await rig.leftovers()], [1, []]);
  });

test("drill: the copy of a server with a host's device boots without it, and the result says so", async (t) => {
  const rig = await openRig(t);
  const { id } = await rig.newServer();
  await rig.cloud.records.servers.change('p1', id, (server) => ({
    ...server,
    flavor: { ...server.flavor, extraSpecs: { 'pci_passthrough:alias': 'gpu:1' } },
  }));
  await rig.backUp();
  const reason = 'The guest agent answered. The copy ran without the device gpu';
  t.like(await rig.drill(id), { result: { status: 'passed', reason } });
});
