/**
 * Runs a test as a script on a simulated cluster: the real disks, tables and chunks, in virtual time, on files that
 * forget what was not synced. A script can therefore stop a host between any two steps, and prove that something waits.
 */
import test from 'ava';
import { defaultDiskSettings } from '../../agent/disk/limits.ts';
import { openRecords } from '../../agent/disk/record.ts';
import { KiB, MiB, minuteMs, secondMs } from '../../proto/units.ts';
import { hostId } from '../membership/fake-network.ts';
import { buildCluster, joinAll } from '../sim/cluster.ts';
import { watchPower } from '../sim/disk-faults.ts';
import { openDiskSteps } from '../sim/disk-steps.ts';
import { fairWeather } from '../sim/network.ts';
import { soundParts } from '../sim/program/cluster-host.ts';
import { logFolder, openDiskService } from '../sim/program/disk-host.ts';
import { diskProcessesOf } from '../sim/program/disk-processes.ts';
import { keptOn } from '../sim/stored-chunks.ts';
import { sleepIn, untilIn } from '../sim/until.ts';
import { world as openWorld } from '../sim/world.ts';

const block = 4 * KiB;
export const disk = { id: 'd', projectId: 'p', sizeBytes: 4 * MiB };
/** Its cluster has quick disks, and keeps dead hosts in the layout. */
const seed = 1;
const quiet = { compareEveryMs: 60 * minuteMs, collectEveryMs: 20 * secondMs, orphansEveryMs: minuteMs };

/** A guest writes whole blocks of one byte, and reads the first byte of each. */
const guestOf = (device) => ({
  write: (first, value, count = 1) => device().write(first * block, Buffer.alloc(count * block, value)),
  flush: () => device().flush(),
  async read(count, first = 0) {
    const bytes = await device().read(first * block, count * block);
    return Array.from({ length: count }, (_, index) => bytes[index * block]);
  },
});

const openScene = async (world, { hosts: count = 3, chunks = {}, ...settings }) => {
  const ids = Array.from({ length: count }, (_, index) => hostId(index));
  const steps = openDiskSteps();
  const services = new Map();
  const cluster = buildCluster(world, ids, {
    ...soundParts,
    tableSettings: {},
    chunkSettings: { ...soundParts.chunkSettings, ...quiet, ...chunks },
    async openService(host, core) {
      let records: unknown;
      const wrap = (diskWorld) => {
        const registers = (schema) => {
          const table = diskWorld.tables.registers(schema);
          records = openRecords({ registers: () => table });
          return table;
        };
        return steps.wrap({ ...diskWorld, tables: { ...diskWorld.tables, registers } }, host);
      };
      const all = { ...defaultDiskSettings, bulkBytesMin: 12 * KiB, ...settings };
      services.set(host.id, {
        ...(await openDiskService(host, core, wrap, all)),
        records,
        content: core.chunks.content,
      });
    },
  });
  cluster.network.weather = fairWeather;
  await joinAll(cluster, ids);
  const power = watchPower(cluster);

  const sleep = (ms) => sleepIn(world, ms);
  const until = (what, look, everyMs = 50) =>
    untilIn(world, `Waited in vain until ${what}`, look, { withinMs: 2 * minuteMs, everyMs });
  const hostOf = (node) => ({
    id: node.id,
    get disks() {
      return services.get(node.id).disks;
    },
    get content() {
      return services.get(node.id).content;
    },
    state: (diskId = 'd') =>
      services
        .get(node.id)
        .disks.exports()
        .find((each) => each.diskId === diskId)?.state,
    async attach(epoch, { diskId = 'd', ...more } = {}) {
      const request = { diskId, writer: { id: 'server', epoch }, socketPath: `/${diskId}`, ...more };
      await services.get(node.id).disks.export(request);
      const find = () => diskProcessesOf(world, node).devices.get(request.socketPath);
      let device = find();
      // The guest reconnects to a new disk process.
      return guestOf(() => (device = find() ?? device));
    },
    files: node.disk,
    logs: () => node.disk.names().filter((name) => name.startsWith(logFolder)),
    /** While it is set, one bit changes in each long message that the host sends. */
    setLying: (isLying) => void Object.assign(node, { isLying }),
    /** To kill or stop the agent and the disk processes separately. */
    get processes() {
      return diskProcessesOf(world, node);
    },
    upgrade: () => (node.isNewer = true),
    /** With its disk processes. */
    killAgent: () => power.killAgent(node),
    cutPower() {
      power.killAgent(node);
      node.disk.crash(true);
    },
    loseDisk() {
      power.killAgent(node);
      node.disk.wipe();
    },
    async start() {
      node.start();
      await until(`${node.id} has started`, () => node.program.calls);
    },
  });

  return {
    ...steps,
    sleep,
    until,
    hosts: cluster.nodes.map(hostOf),
    record: (diskId = 'd') =>
      services.get(cluster.nodes.findLast(({ program }) => program?.calls).id).records.get(diskId),
    chunks: () => keptOn(cluster.nodes.at(-1).disk),
    /** Whether the work is still under way after that long. */
    waits: (work, ms = 4 * secondMs) =>
      Promise.race([sleep(ms).then(() => true), Promise.allSettled([work]).then(() => false)]),
    /** Stops one step, before it happens or before its answer, after letting `skip` of them pass. */
    hold(pattern, { skip = 0, isDone = false } = {}) {
      const [reached, released] = [Promise.withResolvers(), Promise.withResolvers()];
      let left = skip;
      const cancel = steps.intercept(pattern, async (proceed) => {
        if (left-- > 0) return proceed();
        cancel();
        const answer = isDone ? await proceed() : undefined;
        reached.resolve();
        await released.promise;
        return isDone ? answer : proceed();
      });
      return { reached: reached.promise, release: released.resolve, fail: released.reject };
    },
  };
};

/** The script begins with disk `d` served to `guest` by host `a`. `options` has the number of hosts, and disk settings. */
export const scripted = (title, script, options = {}) =>
  test.serial(title, async (t) => {
    const world = openWorld(seed);
    const scene = await openScene(world, options);
    const [a, b, c] = scene.hosts;
    let isOver = false;
    const run = async () => {
      await a.disks.create(disk);
      await script(t, { ...scene, a, b, c, guest: await a.attach(1) });
    };
    const ended = run().finally(() => (isOver = true));
    ended.catch(() => {});
    await world.run(world.nowMs() + 10 * minuteMs, () => isOver);
    if (!isOver) throw new Error('The script is stuck');
    await ended;
  });
