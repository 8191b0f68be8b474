/** A copy of a host's data directory that cannot learn what it is runs none of the original's servers beside it. */
import test from 'ava';
import { secondMs } from '../../../proto/units.ts';
import { harm } from './faults.ts';
import { admin } from './site.ts';
import { simulate } from './sweep/run.ts';
import { openTrio } from './sweep/trio.ts';
import { compute } from './tenants.ts';
import { hostOf } from './workload/servers.ts';

/** The trio checks the law Once. */
const story = (title, direct) =>
  test.serial(`clone: ${title}`, async (t) => {
    const violation = await simulate(async (cloud) => {
      const trio = await openTrio(cloud);
      const begin = (kind, box = trio.victim) => harm(cloud, kind, box, cloud.world.random, cloud.site);
      const boot = () => ({ end: begin('clone'), box: cloud.boxes.at(-1) });
      await direct(t, { ...trio, cloud, begin, boot });
    });
    t.is(violation, undefined);
  });

story("it starts no server while the original's agent is stopped and its guests run", async (t, scene) => {
  const { cloud, victim, own, boot, until, untilRuns } = scene;
  victim.isAgentHeld = true;
  await victim.restartAgent();
  const clone = boot();
  await until('the clone does not take itself for the host', () => clone.box.agent);
  await cloud.sleep(60 * secondMs);
  t.is(hostOf(cloud, own)?.name, victim.name);
  clone.end();
  victim.isAgentHeld = false;
  victim.powerOn();
  await untilRuns(own);
});

story('an original that returns does not resume a guest which its copy has run', async (t, scene) => {
  const { cloud, victim, own, begin, boot, until, untilRuns } = scene;
  await cloud.site.call(admin, 'PUT', `${compute}/servers/${own}/metadata`, {
    metadata: { 'shoal:failover': 'false' },
  });
  const mend = begin('isolation');
  const clone = boot();
  // The clone came after the cut, and reaches the others.
  await until('the clone does not get the lease', () => hostOf(cloud, own) === clone.box);
  clone.end();
  await cloud.sleep(5 * secondMs);
  mend();
  t.deepEqual([(await untilRuns(own)).name, cloud.boots.get(own)], [victim.name, 3]);
});

story(
  'a host that has only rebooted does not wait for its lease',
  async (t, { cloud, victim, own, until }) => {
    victim.cutPower();
    victim.powerOn();
    await until('the server waits', () => hostOf(cloud, own), 19 * secondMs);
    t.is(hostOf(cloud, own)?.name, victim.name);
  },
);
