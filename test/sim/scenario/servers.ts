/**
 * Overlapping requests to one or two servers on three whole agents. In each round, clients send them at random while a host, the
 * hypervisors and the tables fail. Then all is repaired, and the cloud must come to rest in a state that the answers allow. One
 * client then hurries through some tasks. In the end every server must come back, and its deletion must leave nothing.
 */
import assert from 'node:assert/strict';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Scenario } from '../scenario.ts';
import { untilIn } from '../until.ts';
import { type Cloud, runCloud } from '../whole/cloud.ts';
import { watchMemory } from '../whole/laws/once.ts';
import { checkTidy } from '../whole/laws/tidy.ts';
import { buildSite } from '../whole/prepare.ts';
import { checkFacts, checkImages, checkLeft, checkMachine, readOutcomes } from '../whole/races/checks.ts';
import { recordOf, send, sendRequests } from '../whole/races/clients.ts';
import { hurry, watchRecords } from '../whole/races/hurry.ts';
import { flavorIds, serverPath } from '../whole/races/requests.ts';
import { driverSteps, openTroubles, troubleHost } from '../whole/races/troubles.ts';
import { admin } from '../whole/site.ts';
import { compute, identity, must, network, read, volume } from '../whole/tenants.ts';

/** A task that keeps failing is given up after ten minutes, and the sweeper waits two. */
const restMsMax = 15 * minuteMs;

const setUp = async (run) => {
  const { cloud, random } = run;
  const create = async (path, kind, fields) => (await must(cloud, 'POST', path, { [kind]: fields }))[kind].id;
  run.projectId = (await run.read(`${identity}/projects?name=admin`)).projects[0].id;
  for (const storage of ['local', 'replicated'])
    for (const [at, id] of flavorIds(storage).entries()) {
      const sizes = { ram: 128 + at, vcpus: 1, disk: Math.min(at + 1, 2), swap: at === 2 ? 8 : 0 };
      await create(`${compute}/flavors`, 'flavor', { id, name: id, ...sizes });
      const extra_specs = { 'shoal:root_disk': storage };
      await must(cloud, 'POST', `${compute}/flavors/${id}/os-extra_specs`, { extra_specs });
    }
  const network_id = await create(`${network}/networks`, 'network', { name: 'net' });
  await create(`${network}/subnets`, 'subnet', { network_id, ip_version: 4, cidr: '10.1.0.0/24' });
  for (const name of ['this', 'that']) {
    const fields = { name, disk_format: 'raw', container_format: 'bare' };
    const { id } = await must(cloud, 'POST', '/image/v2/images', fields);
    await must(cloud, 'PUT', `/image/v2/images/${id}/file`, name.repeat(128));
    run.imageIds.push(id);
  }
  for (let count = 0; count < 3; count += 1) {
    run.portIds.push(await create(`${network}/ports`, 'port', { network_id }));
    run.volumeIds.push(await create(`${volume}/volumes`, 'volume', { size: 1 }));
  }
  for (let count = random.pick([1, 2, 2]); count > 0; count -= 1) {
    const flavor = random.pick(flavorIds(random.pick(['local', 'replicated', 'replicated'])).slice(0, 2));
    const image = random.chance(0.2) ? undefined : run.imageIds[0];
    const root = { source_type: 'image', uuid: run.imageIds[0], destination_type: 'volume', volume_size: 1 };
    const id = await create(`${compute}/servers`, 'server', {
      name: 'server',
      flavorRef: flavor,
      imageRef: image ?? '',
      networks: [{ uuid: network_id }],
      ...(!image && { block_device_mapping_v2: [{ ...root, boot_index: 0, delete_on_termination: true }] }),
    });
    run.servers.push({ id, initial: { flavor, image }, requests: [], ended: new Set() });
  }
};

/** Only the passing of time can make the check pass. */
const untilPasses = ({ cloud }, failure: string, checkNow) => {
  const look = (saw) =>
    checkNow().then(
      () => true,
      (error) => (error instanceof assert.AssertionError ? saw(error.message) : Promise.reject(error)),
    );
  return untilIn(cloud.world, failure, look, { withinMs: restMsMax });
};

const show = async (run, { id }) => (await run.read(serverPath(id)))?.server;

const comeToRest = async (run, servers = run.servers) => {
  await run.cloud.sleep(2 * secondMs);
  for (const server of servers) {
    let shown = null;
    await untilPasses(run, `True status: server ${server.id} does not come to rest`, async () => {
      const record = await recordOf(run, server);
      assert.equal(record?.taskState ?? null, null, `its task is ${record?.taskState}`);
      assert.deepEqual(await readOutcomes(run, server), [], 'actions have not ended');
      shown = await show(run, server);
      assert.notEqual(shown?.status, 'UNKNOWN', 'its host has yet to report');
      if (shown) await checkMachine(run, shown, record);
      assert.deepEqual((await recordOf(run, server))?.updatedAtMs, record?.updatedAtMs);
    });
    await checkFacts(run, server, shown);
    await checkImages(run, server);
  }
};

/** Also while a step of the driver never works. Only an evacuation goes on trying, and a detach from a paused guest. */
const actionsEnd = async (run) => {
  for (const server of run.servers)
    await untilPasses(run, `Tidy: actions on server ${server.id} never end`, async () => {
      const { move, wanted } = (await recordOf(run, server)) ?? {};
      if (move?.kind === 'evacuation' || wanted === 'paused') return;
      assert.deepEqual(await readOutcomes(run, server), []);
    });
};

const waysBack = {
  ERROR: 'rebootHard',
  SHUTOFF: 'start',
  PAUSED: 'unpause',
  SUSPENDED: 'resume',
  RESCUE: 'unrescue',
  SHELVED: 'unshelve',
  SHELVED_OFFLOADED: 'unshelve',
  VERIFY_RESIZE: 'revertResize',
};

/** Two steps must do, and the server must then take the next request. */
const bringBack = async (run, server) => {
  const accepted = async (name) => {
    const { status, text } = await send(run, server, name);
    assert.ok(status < 300, `${name} of ${server.id} is refused: ${text}`);
    await comeToRest(run, [server]);
  };
  for (let steps = 0; ; steps += 1) {
    const status = (await show(run, server))?.status;
    if (status === undefined) return;
    if (status === 'ACTIVE') break;
    assert.ok(steps < 2, `${server.id} does not come back, and is ${status}`);
    await accepted((await recordOf(run, server)).isHalfRewound ? 'rewind' : waysBack[status]);
  }
  await accepted(run.random.pick(['migrate', 'shelve', 'suspend']));
  assert.equal(server.requests.at(-1).outcome, 'done', `${server.id} has not recovered`);
};

const playRound = async (run, troubles, brokenStep?: string) => {
  const { cloud, random } = run;
  troubles.stepFailureRate = random.pick([0, 0.03, 0.15]);
  if (random.chance(0.2))
    troubles.broken = { step: random.pick(driverSteps), code: random.chance(0.25) ? 'TIMEOUT' : 'INTERNAL' };
  if (brokenStep) troubles.broken = { step: brokenStep, code: 'INTERNAL' };
  troubles.lossRate = random.pick([0, 0, 0.02]);
  await Promise.all([sendRequests(run), troubleHost(cloud, random.fork(), random.pick(run.servers).id)]);
  Object.assign(troubles, { stepFailureRate: 0, lossRate: 0 });
  if (troubles.broken) await actionsEnd(run);
  troubles.broken = undefined;
  await comeToRest(run);
};

export const serversScenario = (
  plant = (_cloud: Cloud) => {},
  { rounds = 3, hurried = 8, brokenStep = undefined } = {},
): Scenario => ({
  name: 'servers',
  eventsMax: 20_000_000,
  run: (world) =>
    runCloud(world, async (cloud) => {
      // The law Kept would need an excuse for each rebuild and rewind. Other scenarios have it.
      cloud.areGuestsIdle = true;
      watchMemory(cloud);
      const troubles = openTroubles(cloud);
      const records = watchRecords(cloud);
      plant(cloud);
      cloud.site = await buildSite(cloud, 'a', [{}, {}, {}]);
      const run = {
        cloud,
        random: world.random.fork(),
        read: (path: string) => read(cloud, admin, path),
        servers: [],
        imageIds: [],
        volumeIds: [],
        portIds: [],
        ticks: 0,
      };
      await setUp(run);
      await comeToRest(run);
      for (const name of ['takePoint', 'attachVolume'])
        for (const server of run.servers) await send(run, server, name);
      for (let round = 0; round < rounds; round += 1) await playRound(run, troubles, brokenStep);
      await cloud.site.untilGreen(({ code }) => !/^(HOST|LINK)_/.test(code));
      await hurry(run, records, hurried, () => comeToRest(run));
      for (const server of run.servers) {
        await bringBack(run, server);
        await send(run, server, 'delete');
      }
      await comeToRest(run);
      await untilPasses(run, 'Tidy: the servers have left something', () => checkLeft(run));
      for (const id of run.portIds) await must(cloud, 'DELETE', `${network}/ports/${id}`);
      const call = (...request) => cloud.site.call(admin, ...request);
      cloud.tenants = [{ name: 'admin', id: run.projectId, call, read: run.read, servers: new Set() }];
      await checkTidy(cloud);
    }),
});
