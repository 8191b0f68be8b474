/** A host that runs on after its removal hears no other. None of its answers may call them dead. */
import test from 'ava';
import { clusterRoutes } from '../../../proto/rest/cluster.ts';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import { runSeed } from '../scenario.ts';
import { type Cloud, runCloud } from './cloud.ts';
import { buildSite } from './prepare.ts';
import type { Site } from './site.ts';

const reads = Object.values(clusterRoutes)
  .filter(({ method }) => method === 'GET')
  .map(({ path }) => path.replace('/v1', ''));
const verdict = /.{0,60}("dead":[1-9]|"dead"[,}]|HOST_DEAD|is dead).{0,60}/;

test('a removed host calls no other dead and removes none, while a member still does both', async (t) => {
  const direct = async (cloud: Cloud): Promise<void> => {
    const site: Site = await buildSite(cloud, 'a', [{}, {}, {}, {}, {}]);
    cloud.site = site;
    const [box, member, ...rest] = site.boxes.splice(0);
    site.boxes.push(member, ...rest);
    const ask = (method: string, path: string) => site.operate(method, path, undefined, { box });
    const statesOn = async (box: typeof member): Promise<string[]> =>
      (await site.operate('GET', '/hosts', undefined, { box })).json.hosts.map(({ state }) => state).sort();
    t.is((await site.operate('DELETE', `/hosts/${box.name}`)).status, 204);
    // It gives up on the others one by one.
    for (const waitMs of [2 * secondMs, 5 * secondMs, 10 * secondMs, 5 * minuteMs]) {
      await cloud.sleep(waitMs);
      t.is((await ask('DELETE', `/hosts/${member.name}?force=true`)).status, 409);
      for (const path of reads)
        t.is(verdict.exec((await ask('GET', path.replace(':host', member.name))).text)?.[0], undefined, path);
    }
    t.deepEqual(await statesOn(box), ['alive', 'unknown', 'unknown', 'unknown', 'unknown']);

    for (const each of rest) each.cutPower();
    await cloud.sleep(5 * minuteMs);
    t.deepEqual(await statesOn(member), ['alive', 'dead', 'dead', 'dead']);
    const forced = await site.operate('DELETE', `/hosts/${rest[0].name}?force=true`, undefined, {
      box: member,
    });
    t.is(forced.status, 204);
  };
  const { violation } = await runSeed({ name: 'removed host', run: (world) => runCloud(world, direct) }, 1);
  t.is(violation, undefined);
});
