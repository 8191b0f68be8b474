/**
 * Names that are taken, given up and taken again: registers of tables on 3 to 5 hosts that crash, sleep, lose their disks and
 * change owners, while what was deleted is cleared away as fast as can be. Every register's history must be linearizable; at rest all
 * owners hold the same, and nothing of a deleted register is left.
 */
import type { HostId } from '../../../proto/ids.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import { hostId } from '../../membership/fake-network.ts';
import type { Layouts } from '../../table/network.ts';
import { acknowledged } from '../check/acknowledged.ts';
import { aheadOfAll } from '../check/ahead.ts';
import { apart, uncleared, untrueTrees } from '../check/cluster.ts';
import { linearizabilityFaults } from '../check/linearizability.ts';
import { client } from '../client/driver.ts';
import { records as openRecords } from '../client/records.ts';
import { until } from '../cluster.ts';
import { faultKinds, type Harm, nemesis } from '../nemesis.ts';
import { fairWeather, network, type Weather } from '../network.ts';
import { type Node, node } from '../node.ts';
import { type ClusterParts, soundParts } from '../program/cluster-host.ts';
import { type TableHost, tableHost } from '../program/table-host.ts';
import type { Outcome, Scenario } from '../scenario.ts';
import type { World } from '../world.ts';

const busyMs = 30 * secondMs;
/** What clients have begun ends within it. */
const echoMs = 20 * secondMs;
const restMs = 2 * minuteMs;
const partitionCount = 2;
/** By then what an owner let in under the older layout is on its disk. */
const copyDelayMs = 300;
const lookMs = 200;
const huntEveryMs = 50;
const huntShare = 0.1;

const storm: Weather = {
  ...{ lossRate: 0.2, duplicateRate: 0.1, delayMinMs: 0.5, delayMaxMs: 100 },
  ...{ straggleRate: 0.1, straggleMs: 4 * secondMs },
};

type Nodes = readonly Node<TableHost>[];

/** One layout after the other, each settled before the next. */
const movingOwners = (world: World, ids: readonly HostId[], nodes: () => Nodes, usual: number) => {
  const random = world.random.fork();
  const some = (): HostId[] => random.sample(ids, random.chance(0.8) ? usual : ids.length);
  let versions: Layouts['versions'] = [{ version: 1, hosts: some() }];
  const tell = (next: Layouts['versions']): void => {
    versions = next;
    world.tell('layouts', versions.map(({ version, hosts }) => `${version}: ${hosts.join(' ')}`).join(', '));
    for (const { program } of nodes()) program?.learn(versions);
  };
  const settle = (version: number, hosts: readonly HostId[]): void => {
    const tried = new Map<HostId, TableHost>();
    const synced = new Set<HostId>();
    const look = (): void => {
      if (synced.size === hosts.length) {
        tell(versions.slice(-1));
        return;
      }
      for (const { id, program } of nodes()) {
        if (!hosts.includes(id) || !program || synced.has(id) || tried.get(id) === program) continue;
        tried.set(id, program);
        world.wake();
        program.calls.sync(version).then(
          () => synced.add(id),
          () => tried.delete(id),
        );
      }
      world.after(lookMs, look);
    };
    world.after(copyDelayMs, look);
  };
  return {
    get versions() {
      return versions;
    },
    isSettled: () => versions.length === 1,
    move(): void {
      const version = (versions.at(-1)?.version ?? 0) + 1;
      const hosts = some();
      tell([...versions, { version, hosts }]);
      settle(version, hosts);
    },
  };
};

/** What is drawn of a run. */
export interface TablesShape {
  /** That clients use. */
  records(random: World['random']): Parameters<typeof openRecords>[1];
  /** While no storm blows. */
  usual(random: World['random']): Weather;
  /** Clocks are set wrong, by up to ten seconds. */
  readonly hasWildClocks?: boolean;
  /** Disks are lost just when they alone have what was written, and their hosts are back before the others have it. */
  readonly isHunted?: boolean;
  /** The tables are wide, and move during the run. */
  readonly isWide?: boolean;
}

const names: TablesShape = {
  records: (random) => ({
    ...{ groups: 2, keys: random.pick([2, 6, 12]), deleteShare: 0.5 },
    ...{ readShare: random.pick([0.2, 0.5]), rowShare: random.pick([0, 0.2]) },
  }),
  usual: (random) => ({ ...fairWeather, lossRate: random.pick([0, 0.02]) }),
};

/** Owners with tables and nothing else: the names above, or rows (`rows.ts`). */
export const runTables = async (world: World, given: ClusterParts, shape: TablesShape): Promise<Outcome> => {
  const { random } = world;
  const ids = Array.from({ length: random.pick(shape.isWide ? [5, 6, 7] : [3, 4, 5]) }, (_, index) =>
    hostId(index),
  );
  const ageMs = random.pick([10, 100, 500]);
  const parts = { ...given, tableSettings: { collectAgeMs: ageMs, collectEveryMs: ageMs } };
  const net = network(world, shape.usual(random));
  const lives = new Map<HostId, number>();
  const nodes: Node<TableHost>[] = [];
  const owners = movingOwners(world, ids, () => nodes, shape.isWide ? 5 : 3);
  const slowDisks = random.chance(0.3);
  const upgradeMs = shape.isWide && new Map(ids.map((id) => [id, random.between(8, 10) * secondMs]));
  const wideFormat = shape.isWide && random.pick([2, 6, 6] as const);
  for (const id of ids)
    nodes.push(
      node(
        { world, network: net },
        id,
        (host) =>
          tableHost(host, {
            ...{ everyone: ids, versions: owners.versions, partitionCount, parts },
            ...(upgradeMs && { wideAtMs: upgradeMs.get(id), wideFormat }),
            life: lives.get(id) ?? 0,
            watch(level, message, fields) {
              if (message === 'cleared deleted registers') world.fault('cleared registers');
              if (message === 'wide tables are in place') world.fault('moved tables');
              if (level === 'error') world.fail(new Error(`${id}: ${message} ${String(fields.error ?? '')}`));
            },
          }),
        { clockRate: random.between(0.95, 1.05), syncMs: { min: 0.5, max: slowDisks ? 40 : 5 } },
      ),
    );
  for (const each of nodes) each.start();

  const isWhole = (): boolean =>
    owners.isSettled() &&
    nodes.every(({ program, paused }) => !paused && program?.calls.tables.status().whole === true);
  const wipe = (victim: Node<TableHost>): void => {
    victim.crash();
    victim.disk.wipe();
    lives.set(victim.id, (lives.get(victim.id) ?? 0) + 1);
  };
  const harms: Record<string, Harm> = {
    'moved owners'() {
      if (!isWhole()) return undefined;
      owners.move();
      return { what: 'owners move', mend() {} };
    },
    'lost disk'() {
      const victim = random.pick(nodes);
      if (!isWhole()) return undefined;
      wipe(victim);
      return { what: `lost disk of ${victim.id}`, mend: () => victim.start() };
    },
    ...(shape.hasWildClocks && {
      'clock jump'() {
        const victim = random.pick(nodes);
        const byMs = Math.round(random.between(-1, 1) * random.pick([100, 10 * secondMs]));
        victim.setClock(byMs);
        return { what: `clock of ${victim.id} wrong by ${byMs} ms`, mend: () => victim.setClock(0) };
      },
    }),
  };
  const chosen = random.sample([...faultKinds, 'moved owners', ...Object.keys(harms)], 1 + random.int(5));
  const faults = nemesis(
    { world, network: net, nodes },
    {
      kinds: faultKinds.filter((kind) => chosen.includes(kind)),
      harms: Object.fromEntries(Object.entries(harms).filter(([kind]) => chosen.includes(kind))),
      everyMs: random.between(0.3, 3) * secondMs,
      lastMs: [50, secondMs, 5 * secondMs],
      storm,
    },
  );

  const records = openRecords(
    world,
    shape.records(random),
    shape.isWide ? undefined : acknowledged(() => nodes),
  );
  const startMs = world.nowMs();
  const isOver = (): boolean => world.nowMs() > startMs + busyMs;
  const hunt = (): void => {
    if (isOver()) return;
    const stores = nodes.flatMap(({ id, program }) =>
      program ? [[id, program.calls.tableStore] as const] : [],
    );
    const ahead = isWhole() && random.chance(huntShare) ? aheadOfAll(stores, partitionCount) : undefined;
    const victim = nodes.find(({ id }) => id === ahead);
    if (victim) {
      world.fault('hunted disk');
      world.tell('lost disk of', victim.id, 'which is ahead');
      wipe(victim);
      world.after(random.pick([5, 50]), () => victim.start());
    }
    world.after(huntEveryMs, hunt);
  };
  if (shape.isHunted && random.chance(0.5)) hunt();
  const meanThinkMs = random.pick([20, 80, 200]);
  for (let index = 0; index < 3; index++)
    client(world, {
      ...{ nodes, isOver, meanThinkMs },
      act: ({ calls }: TableHost, host) => records.act(calls, host, random, `c${index}`),
    });
  await world.run(startMs + busyMs);
  faults.heal();
  await world.run(world.nowMs() + echoMs);

  const operations = [...records.histories.values()].reduce((sum, { size }) => sum + size, 0);
  const done = (violation: readonly string[]): Outcome =>
    violation.length > 0 ? { operations, violation: violation.join('; ') } : { operations };
  const unrest = await until(world, restMs, () => [
    ...(isWhole() ? [] : ['a layout does not settle, or rows of a lost disk are not back']),
    ...apart(nodes),
  ]);
  if (unrest.length > 0) return done(['not at rest', ...unrest]);
  const untrue = untrueTrees(nodes);
  if (untrue.length > 0) return done(untrue);
  for (const { id, program } of nodes)
    for (const [group, key, kind] of records.all) {
      let isAnswered = false;
      world.wake();
      if (program)
        void records.read(program.calls, kind, group, key, `end@${id.slice(-2)}`).then((action) => {
          isAnswered = action !== undefined;
        });
      await world.run(world.nowMs() + 10 * secondMs, () => isAnswered);
      if (!isAnswered) return done([`no answer to ${kind} ${group} ${key} at ${id}`]);
    }
  const faulty = linearizabilityFaults(records.histories);
  if (faulty.length > 0) return done(faulty);
  const kept = await until(world, restMs, () => uncleared(nodes));
  return done(kept.length > 0 ? ['deleted registers are kept', ...kept] : []);
};

export const namesScenario = (parts: ClusterParts = soundParts): Scenario => ({
  name: 'names',
  run: (world) => runTables(world, parts, names),
});
