/** Each way in which a host with servers goes down, with each way to take it off the roster. Then it boots again. */
import test from 'ava';
import { minuteMs, secondMs } from '../../../../proto/units.ts';
import type { Box } from '../box.ts';
import { check } from '../cloud.ts';
import { isOk } from '../site.ts';
import { hostOf } from '../workload/servers.ts';
import { simulate } from './run.ts';
import { openTrio } from './trio.ts';

/** That of a stopped agent, and the start of a server. */
const longLeaseMs = 350 * secondMs;

const downs = {
  'loses power': async (box: Box) => box.cutPower(),
  async 'is shut down'(box: Box) {
    await box.restartAgent();
    box.cutPower();
  },
};
const removals = {
  removed: ['DELETE', '?abandonServers=true'],
  'removed by force': ['DELETE', '?force=true'],
  expired: ['PATCH', '', { expiresInSeconds: 1 }],
} as const;
const changes = [
  ...Object.values(removals),
  ['DELETE', ''],
  ['PATCH', '', { drained: true }],
  ['PATCH', '', { maintenance: true }],
] as const;

/** To it, all others seem dead. Acting on that would split the cluster. */
const checkRemoved = async ({ site }, { until, third, witness }): Promise<void> => {
  await until(`True status: ${third.name} does not say that it was removed`, async (saw) => {
    const health = await site.health(third);
    saw(health?.findings);
    return health?.details[0]?.reason === 'HOST_REMOVED' && !/force|is dead/.test(JSON.stringify(health));
  });
  for (const [method, query, body] of changes) {
    const answer = await site.operate(method, `/hosts/${witness.name}${query}`, body, { box: third });
    check(!isOk(answer), 'True success', `a removed host accepts ${method} ${query || JSON.stringify(body)}`);
  }
};

for (const [down, takeDown] of Object.entries(downs))
  for (const [removal, [method, query, body]] of Object.entries(removals))
    for (const afterMs of [15 * secondMs, 200 * secondMs])
      test.serial(`a host ${down}, and is ${removal} ${afterMs / secondMs} s later`, async (t) => {
        const violation = await simulate(async (cloud) => {
          const trio = await openTrio(cloud);
          const { third, witness, far, create, act, health, until, untilRuns } = trio;
          const { site, world } = cloud;
          const operate = (...call) =>
            site.operate(call[0], `/hosts/${third.name}${call[1]}`, call[2], { box: witness });
          const pet = await create({ host: third.name, metadata: { 'shoal:failover': 'false' } });
          await takeDown(third);
          const endMs = world.nowMs() + longLeaseMs;
          site.boxes.splice(site.boxes.indexOf(third), 1);
          await cloud.sleep(afterMs);
          const answer = await operate(method, query, body);
          check(isOk(answer), 'Plain removal', answer.text);
          await until('the host stays', async () => (await operate('GET', '')).status === 404, minuteMs);

          const named = async (): Promise<string[]> =>
            (await health()).details
              .filter(({ code }) => code === 'SERVER_DOWN')
              .map(({ subject }) => subject.id);
          const areNamed = async () => {
            const ids = await named();
            return [far, pet].every((id) => hostOf(cloud, id) || ids.includes(id));
          };
          await until('True status: a server is down and is not named', areNamed, 20 * secondMs);
          await act(pet, { evacuate: {} });
          const runs = () => hostOf(cloud, far) && hostOf(cloud, pet);
          await until('One wait: its servers do not run', runs, Math.max(endMs - world.nowMs(), minuteMs));
          await until('True status: a server is still named', async () => (await named()).length === 0);

          third.powerOn();
          await checkRemoved(cloud, trio);
          await Promise.all([far, pet].map(untilRuns));
        });
        t.is(violation, undefined);
      });
