/** What tenants do while a room fails. The law Kept later asks for all of it that was acknowledged. */
import { hourMs, secondMs } from '../../../../proto/units.ts';
import type { Box } from '../box.ts';
import { withOne } from '../tenants.ts';
import { newContent, putObject } from '../workload/objects.ts';
import { createServer } from '../workload/servers.ts';
import { createVolume, serve, settled } from '../workload/volumes.ts';

const turnsOf = (cloud, random) => cloud.tenants.map((tenant) => ({ cloud, tenant, random: random.fork() }));

/** So that most rooms run a server, and a volume is free. */
export const addDisks = (cloud, random) =>
  Promise.all(turnsOf(cloud, random).flatMap((turn) => [createServer(turn), createVolume(turn)]));

/** Serves the free volumes in `room` for as long as it has power. Resolves with them. */
export const serveInside = async (cloud, random, room: Box[]) => {
  const served = [];
  for (const turn of turnsOf(cloud, random))
    for (const volume of turn.tenant.volumes) {
      if ((await settled(turn, volume))?.status !== 'available') continue;
      void cloud.spawn(serve(turn, volume, hourMs, random.pick(room)));
      served.push({ turn, volume });
    }
  await cloud.sleep(5 * secondMs);
  return served;
};

/** Their host has gone, and with it their exports. */
export const untilFree = async (cloud, served) => {
  for (const { turn, volume } of served)
    await cloud.until(
      `the end of the export of ${volume.id}`,
      async () => (await settled(turn, volume)).status === 'available',
      { law: 'True status' },
    );
};

/** Uploads through these hosts until the result is called, which resolves when the last request has ended. */
export const uploadThrough = (cloud, random, boxes: Box[]) => {
  let isOver = false;
  const upload = async ({ tenant, random }) => {
    const call = (method, path, body?) =>
      cloud.site.call(tenant.caller, method, path, body, { box: random.pick(boxes) });
    for (; !isOver; await cloud.sleep(random.between(0.2, 3) * secondMs))
      await withOne(random, tenant.bucket.keys, (key) =>
        putObject(tenant, key, newContent(tenant, random), call),
      );
  };
  const uploading = cloud.spawn(Promise.all(turnsOf(cloud, random).map(upload)));
  return () => {
    isOver = true;
    return uploading;
  };
};
