/** The few faults of the scenario. Each comes between two actions, and the model says what it may change. */

import { secondMs } from '../../../proto/units.ts';
import { harm } from '../whole/faults.ts';
import { failoverMs } from '../whole/laws/status.ts';
import { cluster, compute } from '../whole/tenants.ts';
import { noteBackup } from './areas/backups.ts';
import { isLocal } from './areas/machines.ts';
import { boots, hostField, isCalm, mayBoot, moves } from './areas/server-states.ts';
import { differs, idsOf } from './compare.ts';
import { eventually } from './observer.ts';
import { readers } from './readers.ts';

const serversOn = ({ model }, { name }) => model.where('server', hostField, name);
const takesServers = ({ state, vitals }) =>
  state === 'alive' && vitals?.hypervisors?.length > 0 && !vitals.computeRefusal;
const untilUp = ({ cloud }) =>
  cloud.until('hosts that all know each other to be ready', async () => {
    for (const box of cloud.site.boxes) {
      const ask = async (path) => (await cloud.site.operate('GET', path, undefined, { box })).json;
      if (!(await ask('/ping'))?.ready || !(await ask('/hosts'))?.hosts?.every(takesServers)) return false;
    }
    return true;
  });

const losePower = (server): void => {
  if (server.status === 'ACTIVE') boots(server);
  else mayBoot(server);
};

/** Mostly one with a server. */
const drawHost = (turn) => {
  const { boxes } = turn.cloud.site;
  const busy = boxes.filter((box) => serversOn(turn, box).length > 0);
  return turn.random.pick(busy.length > 0 ? busy : boxes);
};

const briefly = (kind: string) => async (turn) => {
  const end = harm(turn.cloud, kind, drawHost(turn), turn.random, turn.cloud.site);
  await turn.cloud.sleep(secondMs);
  end();
  await turn.cloud.sleep(3 * secondMs);
  await untilUp(turn);
};

/** Resolves with the check of the readers, for when the fault has ended. */
const backUpWithout = async (turn, server) => {
  const { runs } = await turn.must('POST', `${cluster}/backup-runs`, {});
  await noteBackup(turn, runs[0].id, server.id);
  const backup = turn.model.get('savedCloud', runs[0].id);
  turn.cloud.world.fault('incomplete backup');
  return async () => {
    for (const [name, says] of Object.entries(readers))
      turn.judge(
        !(await says(turn, backup, server)) &&
          `the ${name} does not say that backup ${backup.id} lacks server ${server.id}`,
      );
  };
};

const hasTarget = ({ model }) => model.all('target').length > 0;
const localServers = ({ cloud, model }) =>
  model.all('server', (server) => server.status === 'ACTIVE' && server.image && isLocal(cloud, server));

const listedOn = async ({ read }, host: string) =>
  idsOf((await read(`${cluster}/hosts/${host}/servers`)).servers);

const checkArrival = async (turn, id: string, from): Promise<void> => {
  for (let waitedMs = 0; waitedMs < failoverMs; waitedMs += secondMs) {
    const host = (await turn.read(`${compute}/servers/${id}`)).server[hostField];
    if (host !== from.name)
      return turn.judge(
        !(await listedOn(turn, host)).includes(id) &&
          `${host} has taken server ${id} over, and does not list it`,
      );
    await turn.cloud.sleep(secondMs);
  }
};

/** Its servers fail over, except those with local disks, which a backup then lacks. */
const loseHost = async (turn) => {
  const { cloud, model, read } = turn;
  const box = drawHost(turn);
  const servers = serversOn(turn, box);
  if (!model.all('server').every(isCalm) || servers.some(({ $group }) => $group)) return;
  const [local, moving] = [true, false].map((is) =>
    servers.filter((server) => isLocal(cloud, server) === is),
  );
  // This one waits for an admin to evacuate it.
  const waiting = turn.flag() && moving.find(({ status }) => status === 'ACTIVE');
  const path = `${compute}/servers/${waiting?.id}`;
  if (waiting) await turn.must('POST', `${path}/metadata`, { metadata: { 'shoal:failover': 'false' } });
  const end = harm(cloud, 'power cut', box, turn.random, cloud.site);
  cloud.world.fault('lost host');
  for (const server of servers) losePower(server);
  // Before its guest runs, the new host must already list it. Otherwise it would be lost with that host.
  for (const { ailments } of cloud.site.boxes) ailments.stepDelayMs = 2 * secondMs;
  await Promise.all(moving.map((server) => checkArrival(turn, server.id, box)));
  if (waiting) {
    turn.judge(
      differs('the host of a server that must not fail over', box.name, (await read(path)).server[hostField]),
    );
    await turn.must('POST', `${path}/action`, { evacuate: {} });
    await checkArrival(turn, waiting.id, box);
  }
  for (const { ailments } of cloud.site.boxes) ailments.stepDelayMs = 0;
  for (const server of moving) {
    moves(server, true);
    const wanted = { status: server.status, [hostField]: server[hostField] };
    await eventually(turn, async () =>
      differs(`server ${server.id}`, wanted, (await read(`${compute}/servers/${server.id}`)).server),
    );
  }
  if (waiting) await turn.must('DELETE', `${path}/metadata/shoal:failover`);
  const lacking = local.find(({ image }) => image);
  const checkReaders = lacking && hasTarget(turn) && (await backUpWithout(turn, lacking));
  end();
  await untilUp(turn);
  await turn.observer.settle(turn, 'all');
  if (checkReaders) await checkReaders();
};

/** The hypervisor cannot copy local disks during a backup. */
const loseDisks = async (turn) => {
  const { cloud, model, reach } = turn;
  if (localServers(turn).length === 0)
    await turn.take(reach.named('compute createServer'), model.get('flavor', 'local'), true);
  const [server] = localServers(turn);
  if (!server) return;
  const { ailments } = cloud.site.boxes.find(({ name }) => name === server[hostField]);
  ailments.areDisksAway = true;
  const checkReaders = await backUpWithout(turn, server);
  ailments.areDisksAway = false;
  await turn.observer.settle(turn, 'all');
  await checkReaders();
};

const cutPower = async (turn) => {
  const { model } = turn;
  if (!model.all('server').every(isCalm)) return;
  await briefly('power cut of the site')(turn);
  for (const server of model.all('server', (each) => each[hostField])) {
    losePower(server);
    moves(server, false);
  }
};

export const faults = {
  'agent killed': { inject: briefly('agent killed') },
  'agent restarted': { inject: briefly('agent restarted') },
  'disk process killed': { inject: briefly('disk process killed') },
  'power cut': { inject: cutPower, needsCalm: true },
  'lost host': {
    inject: loseHost,
    needsCalm: true,
    isPossible: ({ cloud, model }) =>
      cloud.site.isRedundant && model.all('service').every(({ status }) => status === 'enabled'),
  },
  'disks away': { inject: loseDisks, isPossible: hasTarget },
};

/** Each host lists just its own servers, for its maintenance and for a failover. */
export const checkHosts = async (turn): Promise<void> => {
  for (const box of turn.cloud.site.boxes)
    await eventually(turn, async () => {
      const listed = await listedOn(turn, box.name);
      const own = idsOf(serversOn(turn, box));
      return differs(
        `the list of ${box.name}'s servers`,
        own,
        listed.filter((id) => own.includes(id) || !turn.model.get('server', id)?.$before),
      );
    });
};
