/** A cluster shrinks to one host, which then fails, on whole agents. */
import test from 'ava';
import { minuteMs } from '../../../proto/units.ts';
import { runSeed } from '../scenario.ts';
import { runCloud } from './cloud.ts';
import { buildSite } from './prepare.ts';
import { admin } from './site.ts';
import { destroy } from './zones/rooms.ts';

/** The second of two hosts expires. The first loses its power when `isDue` holds for the layout. */
const loseSuccessor = async (t, isDue, work) => {
  const direct = async (cloud) => {
    const site = await buildSite(cloud, 'a', [{}, {}]);
    cloud.site = site;
    const [successor, leaver] = site.boxes;
    const operate = (method, path, body?) => site.operate(method, path, body, { box: leaver });
    const [{ id }] = (await site.call(admin, 'GET', '/identity/v3/projects?name=admin')).json.projects;
    const object = `/object-store/v1/AUTH_${id}/kept/key`;
    const content = Array.from({ length: 60_000 }, () => cloud.world.random.int(1e9)).join();
    await site.call(admin, 'PUT', `/object-store/v1/AUTH_${id}/kept`);
    t.is((await site.call(admin, 'PUT', object, content)).status, 201);
    await operate('PATCH', `/hosts/${leaver.name}`, { expiresInSeconds: 20 });
    while (!isDue((await operate('GET', '/layout')).json.layout)) await cloud.sleep(1);
    successor.cutPower();
    await cloud.sleep(minuteMs);
    t.false((await site.health(leaver)).details.some(({ code }) => code === 'HOST_JOINING'));
    const forced = await operate('DELETE', `/hosts/${successor.name}?force=true`);
    const isRead = async (box) =>
      (await site.call(admin, 'GET', object, undefined, { box })).text === content;
    await work({ cloud, site, successor, leaver, operate, forced, isRead });
  };
  const { violation } = await runSeed({ name: 'lost successor', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
};

test.serial('lost successor: a leaving host takes its data back when its only successor is lost', (t) =>
  loseSuccessor(
    t,
    ({ members }) => members.length === 1,
    async ({ cloud, site, successor, leaver, forced, isRead }) => {
      t.is(forced.status, 204);
      destroy(cloud, [successor]);
      await cloud.until('the object', () => isRead(leaver));
      await site.join();
      const joined = site.boxes.at(-1);
      await cloud.until(
        'the end of the expired host',
        async () => (await site.health(joined))?.hosts.total === 1,
      );
      t.true(await isRead(joined));
    },
  ),
);

test.serial('lost successor: a forced removal that is refused leaves the host on the roster', (t) =>
  loseSuccessor(
    t,
    ({ members, settled }) => members.length === 1 && settled,
    async ({ cloud, successor, operate, forced, isRead }) => {
      t.regex(forced.json.error.message, /no other host holds the data/);
      t.is((await operate('GET', `/hosts/${successor.name}`)).status, 200);
      successor.powerOn();
      await cloud.until('the object', () => isRead(successor));
    },
  ),
);
