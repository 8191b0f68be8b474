/** One cluster of whole agents in three zones, and what its hosts send and receive in each phase of its life. */
import { minuteMs, secondMs } from '../../../../proto/units.ts';
import { runSeed } from '../../scenario.ts';
import type { WorldOptions } from '../../world.ts';
import { type Cloud, check, runCloud } from '../cloud.ts';
import { isOk, newSite } from '../site.ts';
import { type Counts, countDuring } from './meter.ts';
import { addServers, untilRunning } from './servers.ts';

export interface Phase {
  readonly name: string;
  /** Of virtual time. */
  readonly seconds: number;
  readonly hosts: readonly Counts[];
}

export interface ScaleRun extends WorldOptions {
  readonly hosts: number;
  readonly phases: readonly string[];
  readonly idleMs: number;
  /** Before `idle`, for the work that follows a start. */
  readonly settleMs: number;
  onPhase(phase: Phase): void;
}

const zoneOf = (at: number): { zone: string } => ({ zone: `zone-${at % 3}` });

/** Health would ask every host, and so add to the counts. */
const untilSettled = ({ site, until }: Cloud): Promise<unknown> =>
  until('a settled layout of all hosts', async (saw) => {
    for (const box of site.boxes) {
      const layout = (await site.operate('GET', '/layout', undefined, { box })).json?.layout;
      saw(`${box.name} has version ${layout?.newest} with ${layout?.members.length} hosts`);
      if (!layout?.settled || layout.members.length < site.boxes.length) return false;
    }
    return true;
  });

/** Resolves with the hosts of the last zone. */
export const joinAll = async (cloud: Cloud, hosts: number) => {
  const joining = Array.from({ length: hosts - 1 }, (_, at) => cloud.site.join(zoneOf(at + 1)));
  const joined = await Promise.all(joining);
  await untilSettled(cloud);
  return joined.filter((_box, at) => at % 3 === 1);
};

export const untilGreen = ({ site }: Cloud): Promise<unknown> =>
  site.untilGreen(({ code }) => code.startsWith('BACKUP_'));

const upgrade = async ({ site, until }: Cloud): Promise<void> => {
  const [box] = site.boxes;
  const release = box.release.replace(/\d+$/, (patch) => Number(patch) + 1);
  box.files.set('/package', Buffer.from(release));
  const answer = await site.operate('POST', '/admin/upgrade', { path: '/package' }, { box });
  check(isOk(answer), 'True green', `the upgrade is refused: ${answer.text}`);
  const isDone = async (saw): Promise<boolean> => {
    const { json, text } = await site.operate('GET', '/rollout');
    saw(text);
    check(json?.rollout?.state !== 'stopped', 'True green', `the upgrade has stopped: ${text}`);
    return json?.rollout?.state === 'done';
  };
  await until('the end of the upgrade', isDone, { withinMs: site.boxes.length * minuteMs });
};

/** `work` gets a cloud of one host. Throws if it breaks a law. */
export const withFoundedCloud = async (work: (cloud: Cloud) => Promise<void>, options?: WorldOptions) => {
  const direct = async (cloud: Cloud): Promise<void> => {
    Object.assign(cloud, { hasLan: true, areGuestsIdle: true, site: newSite(cloud, 'a') });
    await cloud.site.found(zoneOf(0));
    await work(cloud);
  };
  const scenario = { name: 'scale', eventsMax: Infinity, run: (world) => runCloud(world, direct) };
  const { violation } = await runSeed(scenario, 1, options);
  if (violation) throw new Error(violation);
};

export const runPhases = (run: ScaleRun): Promise<void> =>
  withFoundedCloud(async (cloud) => {
    const { world, site } = cloud;
    const count = async (name: string, work: () => Promise<unknown>): Promise<void> => {
      const startMs = world.nowMs();
      const hosts = [...(await countDuring(cloud, work)).values()];
      if (run.phases.includes(name))
        run.onPhase({ name, seconds: (world.nowMs() - startMs) / secondMs, hosts });
    };
    let lastZone = [];
    await count('all-join', async () => {
      lastZone = await joinAll(cloud, run.hosts);
    });
    await untilGreen(cloud);
    let ids = [];
    await count('servers-start', async () => {
      ids = await addServers(cloud);
    });
    await cloud.sleep(run.settleMs);
    const later = {
      idle: () => cloud.sleep(run.idleMs),
      'one-joins': () => site.join(zoneOf(0)).then(() => untilSettled(cloud)),
      rollout: () => upgrade(cloud),
      'zone-lost'() {
        for (const box of lastZone) box.cutPower();
        return untilRunning(cloud, ids);
      },
    };
    for (const name of Object.keys(later).filter((name) => run.phases.includes(name))) {
      await untilGreen(cloud);
      await count(name, later[name]);
    }
  }, run);
