/** One run of the scenario `dense`: what it begins with, and the order of its actions and faults. */
import type { Prng } from '../prng.ts';
import type { Cloud } from '../whole/cloud.ts';
import { buildSite } from '../whole/prepare.ts';
import { addTenants, compute, identity, must, network } from '../whole/tenants.ts';
import { checkDelegations } from './areas/delegation.ts';
import { noteBoots } from './areas/machines.ts';
import { isCalm, ways } from './areas/server-states.ts';
import { areas } from './areas.ts';
import { blank, checkDisks } from './disks.ts';
import { episodeNames, playEpisode } from './episodes/episodes.ts';
import { checkHosts, faults } from './faults.ts';
import { handOver } from './hand-over.ts';
import { newModel } from './model.ts';
import { newObserver } from './observer.ts';
import { newReach } from './reach.ts';
import { newTurn, step } from './step.ts';

const kinds = Object.assign({}, ...areas.map((area) => area.kinds));
const laws = areas.flatMap((area) => area.laws ?? []);
/** How often the next action is on the same resource, and how often the tenant may change. */
const [stayShare, switchShare] = [0.7, 0.05];
const faultShare = 0.6;
const episodesPerPause = 3;

/** What each tenant has, whichever actions the seed uses. */
const firstActions = [
  ...['Network', 'Subnet', 'Router'].map((noun) => `network create${noun}`),
  'network addRouterInterface',
  'network createPort',
  'compute createServer',
  'image createImage',
  'image uploadImage',
  'network createFloatingip',
  'compute actOnServer:addFloatingIp',
  'volume createVolume',
  'compute attachVolume',
  'volume createVolume',
  'volume createSnapshot',
  's3 PUT:bucket',
  'object updateAccount',
  's3 PUT:object',
  'object putObject',
  'object updateObject',
  's3 PUT:object?tagging',
  'cluster addBackupTarget',
  ...['Project', 'User', 'ProjectUserGrant'].map((noun) => `identity create${noun}`),
];

const prepare = async (cloud: Cloud, hostCount: number): Promise<void> => {
  Object.assign(cloud, { areGuestsIdle: true, hasLan: true, backups: new Map() });
  cloud.site = await buildSite(
    cloud,
    'a',
    Array.from({ length: hostCount }, () => ({})),
  );
  // The LAN is left to the episode that makes a network of it.
  Object.assign(cloud, await addTenants(cloud, 0, false));
  await must(cloud, 'POST', `${compute}/flavors`, {
    flavor: { id: 'local', name: 'local', ram: 128, vcpus: 1, disk: 1 },
  });
  await must(cloud, 'POST', `${compute}/flavors/local/os-extra_specs`, {
    extra_specs: { 'shoal:root_disk': 'local' },
  });
  for (const tenant of cloud.tenants) {
    tenant.reader = await cloud.addCaller(`${tenant.name}-reader`, 'reader', 'project', tenant.id);
    for (const caller of [tenant.caller, tenant.reader]) {
      const path = `${identity}/users/${caller.id}/credentials/OS-EC2`;
      caller.key = (await must(cloud, 'POST', path, { tenant_id: tenant.id })).credential;
    }
    // That makes the default group.
    await tenant.read(`${network}/security-groups`);
  }
};

export const startRun = async (cloud: Cloud, random: Prng, hostCount: number, focus) => {
  await prepare(cloud, hostCount);
  const model = newModel(kinds);
  const reach = newReach(areas, kinds, random, focus.actions);
  const shared = {
    cloud,
    model,
    reach,
    observer: newObserver(model, laws),
    counter: { value: 0 },
  };
  const usedFaults =
    focus.faults ?? Object.keys(faults).filter((name) => name === 'lost host' || random.chance(faultShare));
  const episodes = [
    ...(focus.episodes ?? (focus.actions ? [] : random.sample(episodeNames, episodeNames.length))),
  ];
  let [[tenant], last] = [cloud.tenants, undefined];

  const turnFor = (title: string) => newTurn(shared, random.fork(), tenant, title);
  /** With the plainest request. */
  const take = (title: string, owner, doc?) =>
    step(newTurn({ ...shared, isPreparing: true }, random.fork(), owner, title, reach.named(title)), doc);
  const compareAll = async (turn): Promise<void> => {
    await shared.observer.settle(turn, 'all');
    noteBoots(turn);
    await checkDisks(turn, true);
    await checkHosts(turn);
    await checkDelegations(turn);
  };
  const calmServers = async (): Promise<void> => {
    for (const server of model.all('server', (each) => !isCalm(each))) {
      const owner = cloud.tenants.find(({ id }) => id === server.$project);
      for (const name of ['unlock', ways[server.status][1]])
        await take(`compute actOnServer:${name}`, owner, server);
    }
  };

  await shared.observer.accept(turnFor('the start'));
  for (const doc of Object.keys(kinds).flatMap((kind) => model.all(kind)))
    doc.$isFixed ??= cloud.tenants.every(({ id }) => id !== doc.$project);
  model.get('image', cloud.imageId).$data = { ...blank, first: 'boot'.repeat(128) };
  for (const owner of cloud.tenants) for (const title of firstActions) await take(title, owner);

  return {
    reach,
    /** It may find nothing to send. */
    async act(): Promise<void> {
      const own = random.fork();
      if (!own.chance(stayShare)) last = undefined;
      if (!last && own.chance(switchShare)) tenant = cloud.tenants[own.chance(0.75) ? 0 : 1];
      const action = reach.draw(own, last);
      const done = action && (await step(newTurn(shared, own, tenant, action.title, action), last));
      if (done) last = done.doc;
    },
    /** Compares all, after some episodes, and a fault if the seed has one that is possible now. */
    async pause(): Promise<void> {
      last = undefined;
      for (const episode of episodes.splice(0, episodesPerPause))
        if (cloud.world.allows('operation')) await playEpisode(turnFor(`the episode ${episode}`), episode);
      const [name] = random.sample(
        usedFaults.filter((each) => faults[each].isPossible?.(turnFor(each)) ?? true),
        1,
      );
      const turn = turnFor(`${cloud.operations} operations${name ? ` and the fault "${name}"` : ''}`);
      if (name && cloud.world.allows('fault')) {
        if (faults[name].needsCalm) await calmServers();
        await faults[name].inject(turn);
      }
      await compareAll(turn);
    },
    async handOver(): Promise<void> {
      await calmServers();
      const turn = turnFor('the hand-over');
      if (await handOver(turn)) await compareAll(turn);
    },
  };
};
