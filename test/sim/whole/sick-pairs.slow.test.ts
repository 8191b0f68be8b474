/** Each pair of faults on two hosts of three. Health is red just if uploads fail, and the third host leaves only if nothing is lost with it. */
import test from 'ava';
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Box } from './box.ts';
import { type Cloud, check } from './cloud.ts';
import { harm } from './faults.ts';
import { buildSite } from './prepare.ts';
import { admin, isOk } from './site.ts';
import { simulate } from './sweep/run.ts';
import { identity, must, read } from './tenants.ts';
import { destroy } from './zones/rooms.ts';

const kinds = ['dead chunk disk', 'power cut', 'read-only disk', 'hung disk'];

/** Returns the way to end it. A dead disk is replaced by an empty one. */
const sicken = (cloud: Cloud, kind: string, box: Box): (() => void) => {
  if (kind === 'nothing') return () => {};
  if (kind === 'dead chunk disk') box.chunkDirectories[0].retire('EIO while writing');
  else if (kind === 'chunk disk swapped while off') box.cutPower();
  else return harm(cloud, kind, box, cloud.world.random, cloud.site);
  return () => {
    box.cutPower();
    for (const prefix of ['chunk/', 'single-chunk/']) box.node.disk.wipe(prefix);
    box.powerOn();
  };
};

const play = (pair: string[]) => async (cloud: Cloud) => {
  const site = await buildSite(cloud, 'a', [{}, {}, {}]);
  cloud.site = site;
  const [first, second, third] = cloud.boxes;
  const [{ id }] = (await read(cloud, admin, `${identity}/projects?name=admin`)).projects;
  const container = `/object-store/v1/AUTH_${id}/plain`;
  await must(cloud, 'PUT', container);
  const kept = new Map<string, string>();
  const upload = async (): Promise<boolean> => {
    const path = `${container}/${cloud.world.nowMs()}`;
    const content = Array.from({ length: 10_000 }, () => cloud.world.random.int(1e9)).join();
    const answer = await site.call(admin, 'PUT', path, content, { box: third });
    if (isOk(answer)) kept.set(path, content);
    return isOk(answer);
  };

  // So that a repair outlasts the attempts to remove the third host.
  check(
    isOk(await site.operate('PUT', '/settings/repair.maxBytesPerSecond', { value: '64K' })),
    'True green',
    'no bound',
  );
  for (let count = 0; count < 8; count++) await upload();
  const ends = [];
  for (const [at, box] of [first, second].entries()) {
    ends.push(sicken(cloud, pair[at], box));
    await upload();
    await cloud.sleep(minuteMs);
    const [works, { status, findings }] = [await upload(), await site.health(third)];
    const text = `uploads ${works ? 'work' : 'fail'}, and health is ${status}: ${findings}`;
    check(works === (status !== 'red'), 'True status', text);
  }

  // The first host is back, and has had no time to catch up.
  ends[0]();
  await cloud.until('its start', async () =>
    isOk(await site.operate('GET', '/ping', undefined, { box: first })),
  );
  const remove = () =>
    site.operate('DELETE', `/hosts/${third.name}?abandonServers=true`, undefined, { box: first });
  for (let tries = 0; tries < 10 && site.boxes.includes(third); tries++)
    if (isOk(await remove())) destroy(cloud, [third]);
    else await cloud.sleep(secondMs);
  ends[1]();
  for (const [path, content] of kept)
    await cloud.until(
      `a read of ${path}`,
      async (saw) => {
        const { status, text } = await site.call(admin, 'GET', path);
        saw([status, site.boxes.length]);
        return text === content;
      },
      { law: 'Plain removal', withinMs: 2 * minuteMs },
    );
};

for (const one of ['nothing', 'chunk disk swapped while off', ...kinds])
  for (const other of kinds)
    test.serial(`sick hosts: ${one}, and then ${other}`, async (t) => {
      t.is(await simulate(play([one, other])), undefined);
    });
