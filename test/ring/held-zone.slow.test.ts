/** Whole agents in zones of 2, 2 and 1 hosts, with the real ten minutes. */
import test from 'ava';
import { minuteMs, secondMs } from '../../proto/units.ts';
import { runSeed } from '../sim/scenario.ts';
import { runCloud } from '../sim/whole/cloud.ts';
import { harm } from '../sim/whole/faults.ts';
import { buildSite } from '../sim/whole/prepare.ts';

test('a zone that is down stays in the layout until an operator removes its hosts', async (t) => {
  const direct = async (cloud) => {
    const site = await buildSite(
      cloud,
      'a',
      ['a/r1', 'a/r2', 'b', 'b', 'c'].map((zone) => ({ zone })),
    );
    cloud.site = site;
    await site.untilGreen();
    const [first, second, box] = site.boxes;
    const operate = (method, path) => site.operate(method, path, undefined, { box });
    const layout = async () => (await operate('GET', '/layout')).json.layout;
    for (const lost of [first, second]) {
      harm(cloud, 'power cut', lost, cloud.world.random, site);
      await cloud.sleep(15 * secondMs);
    }
    await cloud.sleep(11 * minuteMs);
    const { members, heldZones } = await layout();
    t.is(members.length, 5);
    t.like(heldZones, [{ zone: 'a', reason: 'doubles' }]);
    const { details } = (await operate('GET', '/health')).json.health;
    t.regex(details.find(({ code }) => code === 'ZONE_HELD').text, /^Zone a is down/);

    for (const { name } of [first, second]) {
      const { status, text } = await operate('DELETE', `/hosts/${name}`);
      t.true(status < 300, text);
      await cloud.sleep(20 * secondMs);
    }
    await cloud.until('a layout without them', async () => (await layout()).settled);
    t.is((await layout()).members.length, 3);
  };
  const scenario = { name: 'held zone', eventsMax: 2_000_000, run: (world) => runCloud(world, direct) };
  t.is((await runSeed(scenario, 1)).violation, undefined);
});
