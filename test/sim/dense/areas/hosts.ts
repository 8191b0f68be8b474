/** The operator's commands on hosts, their disks and their clocks. Each must have its effect, and leave every resource and its data as they are. */
import { minuteMs, secondMs } from '../../../../proto/units.ts';
import { dataDirectory } from '../../whole/box.ts';
import { isOk } from '../../whole/site.ts';
import { prefixOf } from '../../whole/storage.ts';
import { cluster, compute, identity } from '../../whole/tenants.ts';
import { hostOf } from '../../whole/workload/servers.ts';
import { withExport } from '../../whole/workload/volumes.ts';
import { type Area, inApi, on } from '../action.ts';
import { differs } from '../compare.ts';
import { copyName, deleteProject, newProject } from '../copies.ts';
import { checkDisks } from '../disks.ts';
import { eventually } from '../observer.ts';
import { hostField } from './server-states.ts';

/** Just more than NTP would step. One jump in a run keeps the callers' signatures for S3 valid. */
const jumpMs = 6 * minuteMs;
const [directoriesMax, partitionBitsMax] = [3, 9];

const rare = (plan) => ({ weight: 0.15, plan });
const anyHost = ({ cloud, random }) => random.pick(cloud.site.boxes);

const directoriesOf = async ({ read }, { name }) =>
  (await read(`${cluster}/hosts/${name}`)).host.directories.filter(({ holds }) => holds === 'chunks');

const addHostDisk = async (turn) => {
  const box = anyHost(turn);
  const before = await directoriesOf(turn, box);
  if (before.length >= directoriesMax) return undefined;
  const [path, isEmpty] = [`/mnt/${turn.name()}`, turn.random.chance(0.8)];
  box.files.set(`${path}/${isEmpty ? 'lost+found' : 'notes'}`, Buffer.alloc(0));
  return {
    ids: [box.name],
    body: { path },
    refused: !isEmpty,
    async after() {
      const states = (await directoriesOf(turn, box)).map((each) => `${each.path} ${each.state}`);
      const wanted = [...before, { path }].map((each) => `${each.path} in-use`);
      turn.judge(differs(`the directories of ${box.name}`, wanted, states));
      const { chunkDirectories } = JSON.parse(box.files.get(`${dataDirectory}/config.json`));
      turn.judge(!chunkDirectories.includes(path) && `${box.name} would not open ${path} at its next start`);
    },
  };
};

const drainHostDisk = async (turn) => {
  const box = anyHost(turn);
  const before = await directoriesOf(turn, box);
  const { path } = turn.random.pick(before);
  return {
    ids: [box.name],
    body: { path },
    refused: before.length === 1,
    async after() {
      const wanted = before.flatMap((each) => (each.path === path ? [] : each.path));
      const listed = async () => (await directoriesOf(turn, box)).map((each) => each.path);
      await eventually(turn, async () => differs(`the directories of ${box.name}`, wanted, await listed()));
      // The disk is pulled.
      for (const shelf of ['chunk', 'fragment'].map((name) => `${prefixOf(path)}${name}/`))
        for (const name of box.node.disk.names())
          if (name.startsWith(shelf) || name.startsWith(`single-${shelf}`))
            box.node.disk.write(name, undefined);
      await checkDisks(turn, true);
    },
  };
};

/** All but the partitions are set back, because the faults rely on them. */
const changeLayout = async (turn) => {
  const { cloud, random, read, must } = turn;
  const layout = async () => (await read(`${cluster}/layout`)).layout;
  const untilLayout = (wanted) =>
    cloud.until(
      `a layout with ${JSON.stringify(wanted)}`,
      async (saw) => {
        const found = await layout();
        saw(found);
        return Object.entries(wanted).every(
          ([key, value]) => (key === 'paused' ? Boolean(found[key]) : found[key]) === value,
        );
      },
      { law: 'Model' },
    );
  const { partitionBits, replicas, replicasWanted } = await layout();
  const fewer = Math.max(1, replicas - 1);
  const [body, wanted, undo] = random.pick([
    [{ paused: true }, { paused: true }, { paused: false }],
    [{ replicas: fewer }, { replicas: fewer, replicasWanted: fewer }, { replicas: replicasWanted }],
    [{ partitions: 2 ** partitionBitsMax }, { partitionBits: partitionBitsMax }],
    [{ partitions: 2 ** (partitionBits - 1) }],
  ]);
  return {
    body,
    refused: !wanted,
    async after() {
      await untilLayout({ ...wanted, settled: true });
      if (undo) await must('PATCH', `${cluster}/layout`, undo);
      await untilLayout({ paused: false, replicas, replicasWanted, settled: true });
      await turn.observer.settle(turn, 'all');
      await checkDisks(turn, true);
    },
  };
};

/** Another project fills one host, so that there is something to move. */
const startRebalance = async (turn) => {
  const { cloud, model, must, read } = turn;
  if (cloud.site.boxes.length < 2 || model.all('service').some(({ status }) => status !== 'enabled'))
    return undefined;
  const [project, { name: host }, flavorRef] = [await newProject(turn), anyHost(turn), copyName(turn)];
  const caller = await cloud.addCaller(copyName(turn), 'admin', 'project', project);
  await must('PUT', `${compute}/os-quota-sets/${project}`, { quota_set: { ram: -1 } });
  await must('POST', `${compute}/flavors`, {
    flavor: { id: flavorRef, name: flavorRef, ram: 24_576, vcpus: 1, disk: 1 },
  });
  await must('POST', `${compute}/flavors/${flavorRef}/os-extra_specs`, {
    extra_specs: { 'shoal:root_disk': 'replicated' },
  });
  for (const name of ['first', 'second', 'third']) {
    const server = { name, flavorRef, imageRef: cloud.imageId, networks: 'none', host };
    const answer = await cloud.site.call(caller, 'POST', `${compute}/servers`, { server });
    turn.judge(!isOk(answer) && `a server for ${host} gets ${answer.text}`);
    const path = `${compute}/servers/${answer.json.server.id}`;
    await eventually(turn, async () => differs(path, 'ACTIVE', (await read(path)).server.status));
  }
  // The hosts report their load.
  await cloud.sleep(15 * secondMs);
  const planned = (await read(`${cluster}/rebalance/plan`)).plan.moves;
  const effect = async ({ rebalance }) => {
    const ofMoves = (moves) => moves.map(({ serverId }) => serverId);
    turn.judge(differs('the servers that move', ofMoves(planned), ofMoves(rebalance.moves)));
    turn.judge(
      planned.length === 0 &&
        model.all('aggregate').length === 0 &&
        `nothing moves off ${host}: ${rebalance.notes}`,
    );
    for (const [at, { serverId, toName }] of rebalance.moves.entries()) {
      await eventually(turn, async () => {
        const { state } = (await read(`${cluster}/rebalance`)).rebalance.moves[at];
        const shown = (await read(`${compute}/servers/${serverId}`)).server[hostField];
        const found = { state, shown, runs: hostOf(cloud, serverId)?.name };
        return differs(`the move of ${serverId}`, { state: 'done', shown: toName, runs: toName }, found);
      });
      Object.assign(model.get('server', serverId) ?? {}, { [hostField]: toName });
    }
    await must('DELETE', `${identity}/users/${caller.id}`);
    await deleteProject(turn, project);
    await must('DELETE', `${compute}/flavors/${flavorRef}`);
  };
  return { effect };
};

/** The first time, all clocks have jumped. */
const acceptClock = async (turn) => {
  const { cloud } = turn;
  const isHeld = async () => (await cloud.site.health()).details.some(({ code }) => code === 'DELETION_HELD');
  const jumps = !cloud.clockJumpMs;
  cloud.clockJumpMs = jumpMs;
  if (jumps) {
    for (const { node } of cloud.site.boxes) node.setClock(jumpMs);
    await cloud.sleep(minuteMs);
    turn.judge(!(await isHeld()) && 'the clocks have jumped, and deletion goes on');
  }
  return {
    async after(json) {
      turn.judge(
        differs('the minutes of the jump', jumps ? jumpMs / minuteMs : 0, Math.round(json.jumpMs / minuteMs)),
      );
      await eventually(turn, async () => (await isHeld()) && 'deletion is still held');
    },
  };
};

/** A copy of an earlier CA is brought up to date, unless somebody has changed it. */
const addCaCopy = (turn) => {
  const box = anyHost(turn);
  const [path, text] = [`/home/${turn.name()}.pem`, 'an earlier CA'];
  const content = turn.random.pick([text, text, 'edited']);
  box.files.set(path, Buffer.from(content));
  return {
    box,
    body: { path, text },
    async after() {
      await turn.cloud.sleep(10 * secondMs);
      const wanted = content === text ? String(box.files.get(`${dataDirectory}/ca.pem`)) : content;
      turn.judge(differs(path, wanted, String(box.files.get(path))));
    },
  };
};

/** Its client stays connected, and must be told. */
const endExport = async (turn, volume) => {
  if (turn.alien || volume.status !== 'available' || volume.metadata.readonly === 'True') return undefined;
  const box = anyHost(turn);
  const [served, checked] = [Promise.withResolvers(), Promise.withResolvers()];
  const work = (_device, isServed) => {
    served.resolve(isServed);
    return checked.promise;
  };
  const refusal = withExport(turn, volume.id, work, box);
  const isServed = await Promise.race([served.promise, refusal]);
  turn.judge(typeof isServed === 'string' && `the available volume ${volume.id} is not served: ${isServed}`);
  return {
    box,
    async after() {
      turn.judge(isServed() && `volume ${volume.id} is still served`);
      checked.resolve();
    },
  };
};

const actions = {
  addHostDisk: rare(addHostDisk),
  drainHostDisk: rare(drainHostDisk),
  changeLayout: rare(changeLayout),
  startRebalance: rare(startRebalance),
  acceptClock: rare(acceptClock),
  addCaCopy: rare(addCaCopy),
  endExport: on('volume', endExport, { weight: 0.3 }),
};

export const hosts: Area = { kinds: {}, actions: inApi('cluster ', actions, { isAdmins: true }) };
