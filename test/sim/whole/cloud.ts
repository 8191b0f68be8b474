/** One run of whole agents: its hosts, its time, and how long work may take. `site.ts` makes clusters of the hosts. */

import { minuteMs, secondMs } from '../../../proto/units.ts';
import { fairWeather, network } from '../network.ts';
import type { Outcome } from '../scenario.ts';
import { sleepIn, untilIn } from '../until.ts';
import type { World } from '../world.ts';
import { newDirectory } from './directory.ts';
import { takeProcess } from './process.ts';
import { newProvider } from './provider.ts';
import { openRecords } from './records.ts';
import { newTarget } from './target.ts';

/** Without a fault, all work ends in this time. The product's longest timeout for a task is 10 minutes. */
const workMsMax = 11 * minuteMs;

export type Cloud = ReturnType<typeof newCloud>;

const newCloud = (world: World) => {
  const cloud = {
    world,
    network: network(world, fairWeather, (from, to) => {
      const lossy = [cloud.boxAt.get(from), cloud.boxAt.get(to)].find((box) => box?.lossRate);
      return lossy && { ...fairWeather, lossRate: lossy.lossRate };
    }),
    boxes: [],
    /** The same, by their place on the network. */
    boxAt: new Map(),
    /** Gets both ends of each probe of a port, which is no message here. */
    onProbe: undefined,
    /** For laws, ambushes and planted bugs that change a part: each gets every agent's box, or its hypervisor and its box. */
    onAgent: [],
    onHypervisor: [],
    /** The same for the `Machine` of each run of an agent, and for each program that is started, whose start waits for it. */
    onMachine: [],
    onProgram: [],
    areGuestsIdle: false,
    target: newTarget(),
    directory: newDirectory(),
    provider: newProvider(),
    records: openRecords(world),
    /** How often each server has booted. */
    boots: new Map<string, number>(),
    /** `SERVER VOLUME` for each volume that a tenant has ever asked to attach. */
    attached: new Set<string>(),
    /** See `lan.ts`. Set before the first host starts. */
    hasLan: false,
    /** The site that tenants use. */
    site: undefined,
    /** Rises when the cloud begins or ends a move between sites. Work that spans one may have any result. */
    era: 0,
    /** While an operator's command moves it, or may. */
    isMoving: false,
    /** The faults that have not ended, and when that last changed. */
    faults: new Set(),
    faultsChangedMs: 0,
    operations: 0,

    sleep: (delayMs: number) => sleepIn(world, delayMs),
    /** `untilIn` for work that may wait for the faults to end. */
    until: (what: string, look, { withinMs = workMsMax, law = 'Tidy' } = {}) =>
      untilIn(world, `${law}: ${what} has not happened ${withinMs / secondMs} s after the last fault`, look, {
        withinMs,
        notBeforeMs: () => (cloud.faults.size > 0 ? Infinity : cloud.faultsChangedMs),
      }),
    /** For work beside the scenario's own. */
    spawn: (work: Promise<unknown>) => work.catch(world.fail),
  };
  return cloud;
};

export const runCloud = async (world: World, direct: (cloud: Cloud) => Promise<void>): Promise<Outcome> => {
  using _process = await takeProcess(world.seed);
  const cloud = newCloud(world);
  let isOver = false;
  void cloud.spawn(
    direct(cloud).then(() => {
      isOver = true;
    }),
  );
  await world.run(Infinity, () => isOver);
  return { operations: cloud.operations };
};

/** For a law that is broken. */
export const check = (holds: unknown, law: string, text: string): void => {
  if (!holds) throw new Error(`${law}: ${text}`);
};
