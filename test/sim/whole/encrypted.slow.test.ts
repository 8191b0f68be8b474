/** The law Encrypted through each event that changes a host's peers or keys. */
import test from 'ava';
import { hourMs, secondMs } from '../../../proto/units.ts';
import { runSeed } from '../scenario.ts';
import { runCloud } from './cloud.ts';
import {
  checkClosedNamed,
  checkOverlay,
  checkPlainNamed,
  hasPlainPath,
  wireguardOf,
} from './laws/encrypted.ts';
import { buildSite } from './prepare.ts';
import { admin, isOk } from './site.ts';
import { addTenants, compute } from './tenants.ts';
import { obstacles } from './wireguard.ts';
import { addLocalServer } from './workload/evacuation.ts';
import { createNetwork } from './workload/networks.ts';
import { operatorActions, rotateKeys } from './workload/operator.ts';
import { checkBlocked, setOverlay } from './workload/overlay.ts';
import { createServer, hostOf } from './workload/servers.ts';

test.serial(
  'the encrypted overlay follows a returning host, a rotation, a clock, a join and a removal',
  async (t) => {
    const direct = async (cloud) => {
      const random = cloud.world.random.fork();
      const site = await buildSite(cloud, 'a', [{}, {}, {}]);
      Object.assign(cloud, { site, overlay: {} });
      const [tenant] = Object.assign(cloud, await addTenants(cloud)).tenants;
      const turn = { cloud, tenant, random: { ...random, chance: () => true } };
      t.true((await createNetwork(turn)) && (await createServer(turn)) && (await createServer(turn)));
      const [server] = tenant.servers;
      const migrate = async (to) => {
        await site.call(admin, 'POST', `${compute}/servers/${server.id}/action`, {
          'os-migrateLive': { host: to.name, block_migration: 'auto' },
        });
        await cloud.sleep(20 * secondMs);
        return hostOf(cloud, server.id).name;
      };
      const box = site.boxes.find(({ machines }) => machines.size === 0);
      t.is(await migrate(box), box.name);
      const named = (text) =>
        cloud.until(text, async () => JSON.stringify((await site.health(box)) ?? '').includes(text));
      for (const obstacle of Object.keys(obstacles)) await checkBlocked(cloud, box, obstacle);

      const idle = site.boxes.find(({ machines }) => machines.size === 0);
      idle.cutPower();
      await named('HOST_DEAD');
      t.deepEqual((await setOverlay(cloud, true)).json.pendingHosts, [idle.name]);
      await named(`plain VXLAN path to ${idle.name}"`);
      idle.powerOn();
      await checkOverlay(cloud);
      t.true((await site.untilGreen()).advice.some(({ code }) => code === 'OVERLAY_FRAGMENTED'));

      const { publicKey } = wireguardOf(box);
      box.killAgent();
      await cloud.sleep(15 * secondMs);
      t.is(wireguardOf(box).publicKey, publicKey);
      for (const event of [
        () => rotateKeys(turn),
        () => box.node.setClock(-hourMs),
        () => box.node.setClock(0),
      ]) {
        const before = wireguardOf(box).publicKey;
        await event();
        await cloud.until('a new key', () => wireguardOf(box).publicKey !== before, {
          withinMs: 20 * secondMs,
        });
        await checkOverlay(cloud);
      }

      const unable = Object.assign(await site.join(), { obstacle: 'no package' });
      await named(`Host ${unable.name}: It cannot encrypt`);
      await site.untilGreen(({ text }) => text.includes('It cannot encrypt'));
      t.is(await migrate(unable), box.name);
      unable.obstacle = undefined;
      await site.untilGreen();
      await cloud.sleep(secondMs);
      t.is(await migrate(unable), unable.name);

      t.true(await operatorActions['remove a host'][1]({ cloud, random }));
      await checkOverlay(cloud);
      t.true(isOk(await setOverlay(cloud, false)));
      await checkOverlay(cloud);
    };
    const { violation } = await runSeed({ name: 'encrypted', run: (world) => runCloud(world, direct) }, 1);
    t.is(violation, undefined);
  },
);

test.serial(
  'plain paths are kept and named through restarts, and each closed direction is named',
  async (t) => {
    const direct = async (cloud) => {
      const random = cloud.world.random.fork();
      const site = await buildSite(cloud, 'a', [{}, {}, {}]);
      Object.assign(cloud, { site, overlay: {} });
      const [tenant] = Object.assign(cloud, await addTenants(cloud)).tenants;
      const turn = { cloud, tenant, random: { ...random, chance: () => true } };
      t.true(await createNetwork(turn));
      const [a, b, idle] = site.boxes;
      // They stay on a host whose agent is down.
      const networks = [...tenant.networks].map(({ id }) => ({ uuid: id }));
      await addLocalServer(cloud, a, networks);
      await addLocalServer(cloud, b, networks);
      const stop = (box) => Object.assign(box, { isAgentHeld: true }).killAgent();
      const start = (box) => Object.assign(box, { isAgentHeld: false }).powerOn();
      const restart = async (box) => {
        box.killAgent();
        await cloud.sleep(30 * secondMs);
      };

      stop(b);
      await cloud.sleep(30 * secondMs);
      t.true(isOk(await setOverlay(cloud, true)));
      await cloud.sleep(30 * secondMs);
      for (const box of [a, idle]) {
        await restart(box);
        t.true(hasPlainPath(a, b));
        await checkPlainNamed(cloud, box);
      }

      // Now every record has the setting, and `a` has never seen that of `b`.
      stop(a);
      await cloud.sleep(30 * secondMs);
      await checkPlainNamed(cloud, idle);
      start(b);
      await cloud.sleep(60 * secondMs);
      t.true(hasPlainPath(b, a));
      b.cutPower();
      await restart(idle);
      await checkPlainNamed(cloud, idle);
      b.powerOn();
      start(a);
      await checkOverlay(cloud);
      await site.untilGreen();

      for (const to of site.boxes)
        for (const from of site.boxes.filter((box) => box !== to)) {
          await checkBlocked(cloud, to, 'firewall', from);
          await checkClosedNamed(cloud, from, to);
        }
    };
    const { violation } = await runSeed({ name: 'encrypted', run: (world) => runCloud(world, direct) }, 1);
    t.is(violation, undefined);
  },
);
