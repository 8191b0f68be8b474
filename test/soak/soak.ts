/** The soak's plan: rounds of the chaos rig on one cluster. Then everything is deleted, and the levels are judged. */
import { setTimeout as sleep } from 'node:timers/promises';
import { claimAgeMs } from '../../agent/chunk/limits.ts';
import { hourMs, MiB, minuteMs } from '../../proto/units.ts';
import { checkActivity } from '../chaos/check.ts';
import { diskFaults, linkFaults } from '../chaos/gray-faults.ts';
import type { Rig } from '../chaos/rig.ts';
import { runRound } from '../chaos/round.ts';
import { openBackups } from '../chaos/workloads/backups.ts';
import { balancers, createNetworks, openBalancer } from '../chaos/workloads/balancer.ts';
import { openGuests, servers } from '../chaos/workloads/guests.ts';
import { openKeyRotations } from '../chaos/workloads/key-rotations.ts';
import { openResources } from '../chaos/workloads/resources.ts';
import { openRestorePoints } from '../chaos/workloads/restore-points.ts';
import { judgeLevels } from './levels.ts';
import type { Result } from './result.ts';
import { startSampler } from './sampler.ts';

const faultsOfOne = [
  'kill',
  'power cut',
  'loss of a zone',
  'pause',
  'cut off',
  'cut in two',
  'cut one way',
  'full disk',
  'clock step',
  ...diskFaults,
  ...linkFaults,
];
const faultsOfAll = ['kill all', 'power cut of all'];
/** A restart hides a leak. So after this share of the run, the first host's agent is not ended any more. */
const restartShare = 1 / 3;
/** The first one sets the levels. */
const roundsMin = 2;
const faultsMsMax = 8 * minuteMs;
/** For all rounds together. */
const objectBytesMax = 2_000 * MiB;
const restMs = 15_000;
/** How often the empty cloud is sampled before a level counts as too high. */
const lastSamplesMax = 8;
/** The chunks of uploads and deletions that a fault cut short wait for the orphan scan. */
const orphansMs = 2 * claimAgeMs + 5 * minuteMs;

export const freeSpace = (rig: Rig) =>
  rig.check('freeing space', () => rig.api.call('POST', '/cluster/v1/repair'));

const deleteEverything = async ({ api }: Rig): Promise<void> => {
  const neutron = '/network/v2.0';
  const removeAll = async (path: string, query = ''): Promise<void> => {
    for (const { id } of (await api.call('GET', path))[path.split('/').at(-1)])
      await api.remove(`${path}/${id}${query}`);
  };
  await api.remove('/cluster/v1/backup/targets/rig');
  await removeAll(`${neutron}/floatingips`);
  await removeAll(balancers, '?cascade=true');
  await removeAll(servers);
  for (const { id, device_id, device_owner } of (await api.call('GET', `${neutron}/ports`)).ports)
    if (device_owner.startsWith('network:router_interface'))
      await api.call('PUT', `${neutron}/routers/${device_id}/remove_router_interface`, { port_id: id });
  for (const path of [`${neutron}/routers`, `${neutron}/networks`, '/image/v2/images']) await removeAll(path);
};

const addCounts = (totals: Map<string, number>, counts: ReadonlyMap<string, number>): void => {
  for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count);
};

/** For rounds of `faultsMs`. `changeMs` is the pause between two changes through the API. */
export const openWorkloads = async (rig: Rig, faultsMs: number, changeMs: number) => {
  const networks = await createNetworks(rig);
  const guests = await openGuests(rig, { count: 2, recordMs: 2_000, networkId: networks.networkId });
  return [
    guests,
    await openBalancer(rig, guests, networks),
    await openResources(rig, changeMs, networks.networkId),
    openRestorePoints(rig, guests, faultsMs / 8),
    await openBackups(rig, guests, faultsMs / 5),
    openKeyRotations(rig, faultsMs / 2),
  ];
};

export const runSoak = async (rig: Rig, result: Result, save: () => void): Promise<void> => {
  const { history, signal, say } = rig;
  const totalMs = result.options.hours * hourMs;
  const faultsMs = Math.min(faultsMsMax, Math.max(minuteMs, totalMs / 4));
  await using sampler = startSampler(rig, result, save);
  await sampler.take('empty');

  const workloads = await openWorkloads(rig, faultsMs, 3_000);

  while (result.rounds.length < roundsMin || history.nowMs() + minuteMs < totalMs) {
    const [number, fromMs] = [result.rounds.length + 1, history.nowMs()];
    const mayRestartAll = number === 1 || fromMs + faultsMs < totalMs * restartShare;
    const lengthMs = Math.min(faultsMs, Math.max(minuteMs, totalMs - fromMs));
    say(`Round ${number}`);
    const round = await runRound(rig, workloads, {
      seconds: lengthMs / 1_000,
      work: {
        workers: 2,
        pauseMs: 1_000,
        bytesMax: (objectBytesMax * lengthMs) / totalMs,
        policy: 'ec-2-1',
        prefix: `n${number}-`,
      },
      nemesis: {
        plan: 'mixed',
        faults: mayRestartAll ? [...faultsOfOne, ...faultsOfAll] : faultsOfOne,
        spared: mayRestartAll ? undefined : rig.town.hosts[0],
        // Servers fail over after about 20 s.
        holdMs: [3_000, 40_000],
        restMs: [faultsMs / 48, faultsMs / 12],
      },
    });
    result.rounds.push({ fromMs, toMs: fromMs + lengthMs, healedMs: round.healedMs });
    addCounts(result.acknowledged, round.acknowledged);
    addCounts(result.faults, round.faults);
    say(`Checked ${[...round.acknowledged].map(([name, count]) => `${count} ${name}`).join(', ')}`);
    await round.clear();
    await freeSpace(rig);
    await sleep(restMs, undefined, { signal });
    await sampler.take('rest');
  }
  for (const what of checkActivity(result.acknowledged)) rig.violate('work', what);

  say('Deleting everything');
  await rig.check('deleting everything', () => deleteEverything(rig));
  await sampler.stop();
  const endMs = history.nowMs() + orphansMs;
  for (let count = 1; history.nowMs() < endMs; count++) {
    await freeSpace(rig);
    await sleep(restMs, undefined, { signal });
    await sampler.take('empty');
    const high = judgeLevels(result.samples).filter(({ verdict }) => verdict === 'too high');
    const mayBeOrphans = high.some(({ name }) => name === 'chunks' || name === 'rows');
    if (high.length === 0 || (count >= lastSamplesMax && !mayBeOrphans)) break;
  }
  result.levels = judgeLevels(result.samples);
};
