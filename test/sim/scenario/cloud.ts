/**
 * One cluster of 3 to 7 whole agents, or 10. Tenants and an operator call the real routes while hosts fail or are sick. Then health
 * must turn green by itself, one more host fails, and at last everything is deleted. Some runs have up to 9 hosts in rooms, and lose
 * a whole room instead. docs/design/simulator.md has the laws.
 */

import { secondMs } from '../../../proto/units.ts';
import { prng } from '../prng.ts';
import type { Scenario } from '../scenario.ts';
import { runCloud } from '../whole/cloud.ts';
import { drawKind, drawVictim, harm, hostFaults, lanFaults, losses, startFaults } from '../whole/faults.ts';
import { addSyslog, checkSyslog } from '../whole/journal.ts';
import { checkDevicesFree, gpusPerHost } from '../whole/laws/devices.ts';
import { checkOverlay } from '../whole/laws/encrypted.ts';
import { checkAllSick, checkNamed, hasEdge, watchOthers } from '../whole/laws/named.ts';
import {
  checkReadiness,
  checkSickHost,
  checkSmallMtu,
  checkSurvival,
  linkNamedMs,
  untilServersWrite,
} from '../whole/laws/status.ts';
import { checkKept, checkTidy } from '../whole/laws/tidy.ts';
import { checkBindings } from '../whole/laws/unlock.ts';
import { buildSite, isAboutShape, populate, runTenants } from '../whole/prepare.ts';
import { addDevices, deviceActions, offerDevices } from '../whole/workload/devices.ts';
import { addLocalServer, evacuate, removeLocalServer } from '../whole/workload/evacuation.ts';
import { addSource, checkSource, sourceActions } from '../whole/workload/login-changes.ts';
import { operatorActions } from '../whole/workload/operator.ts';
import { overlayActions, prepareOverlay } from '../whole/workload/overlay.ts';
import { addCompany, checkPeople, peopleActions } from '../whole/workload/people.ts';
import { bindAll, unlockActions } from '../whole/workload/unlock.ts';
import { addProvider, checkVisitors, visitorActions } from '../whole/workload/visitors.ts';
import { work } from '../whole/workload/workers.ts';
import { loseRoom } from '../whole/zones/episodes.ts';
import { drawRooms, hasThreeRooms } from '../whole/zones/rooms.ts';

const [providerSalt, lanSalt, deviceSalt, overlaySalt, unlockSalt] = [0x01dc, 0x1a9, 0x9c1, 0x3e6, 0x7a9];
const zoneSalt = 0x20e;

const drawShapes = (random, seed) => {
  const count = random.pick([3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 6, 7]);
  // The bulletin and the voters' totals begin at nine hosts.
  const shapes = Array.from({ length: seed % 25 === 24 ? 10 : count }, () => ({}));
  if (random.chance(0.2)) shapes[1 + random.int(2)].capacity = '0';
  return shapes;
};

/** Resolves with the id of a server that it has made, if any. */
const failOneHost = async (cloud, random, ids) => {
  const { site, world } = cloud;
  const isOnLan = cloud.hasLan && random.chance(0.5);
  const kind = drawKind(
    random,
    isOnLan ? lanFaults : { ...hostFaults, ...losses, 'no programs anywhere': 1 },
  );
  const victim = (isOnLan && site.boxes.find(hasEdge)) || drawVictim(random, site);
  if (!world.allows('fault')) return false;
  const localId = kind === 'read-only disk' && (await addLocalServer(cloud, victim));
  const hasSmallMtu = kind === 'isolation' && world.seed % 2 === 0;
  const end = harm(cloud, hasSmallMtu ? 'small MTU' : kind, victim, random, site);
  const unwatch = kind === 'isolation' && watchOthers(cloud, victim);
  const naming = hasSmallMtu && cloud.spawn(checkSmallMtu(cloud, random.fork(), victim));
  if (kind === 'no programs anywhere') await checkAllSick(cloud, ids);
  else {
    await checkSurvival(cloud, random, victim, `${kind} of ${victim.name}`, ids);
    await checkNamed(cloud, kind, victim);
  }
  if (['read-only disk', 'hung disk', 'isolation'].includes(kind))
    await checkReadiness(cloud, random, victim);
  await naming;
  // Long enough for `watchLinks` to judge it.
  if (kind === 'bad link') await cloud.sleep(linkNamedMs);
  if (localId) await evacuate(cloud, localId, victim);
  if (['read-only disk', 'hung disk'].includes(kind)) await checkSickHost(cloud, random, victim);
  end();
  if (unwatch) await cloud.sleep(10 * secondMs).then(unwatch);
  return localId;
};

export const cloudScenario = ({
  busyMs = 90 * secondMs,
  companyShare = 0.3,
  providerShare = 0.25,
  lanShare = 0.25,
  deviceShare = 0.25,
  overlayShare = 0.25,
  unlockShare = 0.25,
  zoneShare = 0.25,
  zoneFocus = {},
} = {}): Scenario => ({
  name: 'cloud',
  eventsMax: 20_000_000,
  run: (world) =>
    runCloud(world, async (cloud) => {
      const random = world.random.fork();
      cloud.hasLan = prng(world.seed ^ lanSalt).chance(lanShare);
      const forZones = prng(world.seed ^ zoneSalt);
      const hasRooms = forZones.chance(zoneShare) && world.seed % 25 !== 24;
      const shapes = hasRooms ? drawRooms(forZones, zoneFocus.sizes) : drawShapes(random, world.seed);
      const site = await buildSite(cloud, 'a', shapes);
      cloud.site = site;
      await populate(cloud, random);
      if (random.chance(companyShare))
        await Promise.all([addCompany(cloud, random), addSyslog(cloud, random)]);
      const own = prng(world.seed ^ providerSalt);
      if (own.chance(providerShare)) await Promise.all([addProvider(cloud), addSource(cloud)]);
      const forDevices = prng(world.seed ^ deviceSalt);
      if (forDevices.chance(deviceShare)) await addDevices(cloud);
      const forOverlay = prng(world.seed ^ overlaySalt);
      if (forOverlay.chance(overlayShare)) await prepareOverlay(cloud, forOverlay);
      const forUnlock = prng(world.seed ^ unlockSalt);
      const isEncrypted = forUnlock.chance(unlockShare);
      if (isEncrypted) await bindAll(cloud);

      let isOver = false;
      const endFaults = startFaults(cloud, () => [site], { everyMs: random.pick([5, 15]) * secondMs });
      const working = cloud.spawn(
        Promise.all([
          runTenants(cloud, 3 * secondMs, () => isOver),
          work(cloud, operatorActions, { restMs: 15 * secondMs, isOver: () => isOver }),
          cloud.company && work(cloud, peopleActions, { restMs: 6 * secondMs, isOver: () => isOver }),
          cloud.visitors && work(cloud, visitorActions, { restMs: 3 * secondMs, isOver: () => isOver, own }),
          cloud.source &&
            work(cloud, sourceActions, { restMs: 4 * secondMs, isOver: () => isOver, own: own.fork() }),
          cloud.hasDevices &&
            work(cloud, deviceActions, { restMs: 2 * secondMs, isOver: () => isOver, own: forDevices }),
          cloud.overlay &&
            work(cloud, overlayActions, { restMs: 15 * secondMs, isOver: () => isOver, own: forOverlay }),
          isEncrypted &&
            work(cloud, unlockActions, { restMs: 15 * secondMs, isOver: () => isOver, own: forUnlock }),
        ]),
      );
      // A run with rooms has more hosts, and spends its time at the end.
      await cloud.sleep(hasRooms ? busyMs / 5 : busyMs);
      isOver = true;
      endFaults();
      world.tell('the faults have ended');
      // A failover may be waiting for a device, and a host may yet join.
      if (cloud.hasDevices) await offerDevices(cloud, gpusPerHost);
      await working;
      if (cloud.hasDevices) await offerDevices(cloud, gpusPerHost);
      const visiting = cloud.visitors && cloud.spawn(Promise.all([checkVisitors(cloud), checkSource(cloud)]));
      if (cloud.company) await Promise.all([checkPeople(cloud), checkSyslog(cloud)]);

      const isExcused = ({ code }) =>
        isAboutShape(site, code) ||
        /^(BACKUP|DRILL)_/.test(code) ||
        (code === 'ZONE_AT_RISK' && !hasThreeRooms(site));
      const { details } = await site.untilGreen(isExcused);
      const ids = await untilServersWrite(cloud);
      await visiting;
      if (cloud.overlay) await checkOverlay(cloud);
      if (isEncrypted) await checkBindings(cloud);
      const isRedundant = !details.some(({ code }) => isAboutShape(site, code));
      const losesRoom = hasRooms && hasThreeRooms(site);
      if (losesRoom) await loseRoom(cloud, forZones, isExcused, zoneFocus);
      const localId = isRedundant && !losesRoom && (await failOneHost(cloud, random, ids));
      await site.untilGreen(isExcused);
      if (localId) await removeLocalServer(cloud, localId);
      if (cloud.company) await checkPeople(cloud);
      if (cloud.overlay) await checkOverlay(cloud);
      await checkKept(cloud, random);
      await checkTidy(cloud);
      if (cloud.hasDevices) await checkDevicesFree(cloud);
    }),
});
