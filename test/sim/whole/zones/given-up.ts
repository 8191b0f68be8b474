/** `shoal repair disk`: a volume goes on without the hosts that have its log, and their return undoes nothing. */
import { minuteMs, secondMs } from '../../../../proto/units.ts';
import type { Box } from '../box.ts';
import { check } from '../cloud.ts';
import { untilServersWrite } from '../laws/status.ts';
import { readBack } from '../laws/tidy.ts';
import { admin } from '../site.ts';
import { volume as api, must, read } from '../tenants.ts';
import { insist } from '../workload/operator.ts';
import { withExport } from '../workload/volumes.ts';
import { untilFree } from './load.ts';
import { cutPower } from './rooms.ts';

const sectorBytes = 512;

/** `writer` and `room` have the quorum of the writer's logs. The volume is no tenant's, because it may lose a write. */
export const giveUpLog = async (cloud, random, room: Box[], { writer, served }) => {
  const { site } = cloud;
  const others = site.boxes.filter((box) => box !== writer && !room.includes(box));
  const { id } = (await must(cloud, 'POST', `${api}/volumes`, { volume: { size: 1 } })).volume;
  const untilAvailable = () =>
    cloud.until(
      `the end of the work on volume ${id}`,
      async () => (await read(cloud, admin, `${api}/volumes/${id}`)).volume.status === 'available',
    );
  /** Finds one of `expected`, and writes `text`. */
  const replace = (box: Box, expected: string[], text: string, then = () => {}) =>
    cloud.until(`an export of volume ${id} on ${box.name}`, async (saw) => {
      const work = async (device) => {
        const found = Buffer.from(await device.read(0, sectorBytes))
          .toString()
          .replace(/\0+$/, '');
        check(expected.includes(found), 'Kept', `volume ${id} has "${found}", and not one of ${expected}`);
        await device.write(0, Buffer.from(text.padEnd(sectorBytes, '\0')));
        await device.flush();
        then();
      };
      const refusal = await withExport({ cloud, random }, id, work, box);
      saw(refusal);
      return !refusal;
    });
  const isWaiting = async () =>
    (await site.health(random.pick(others)))?.details.some(
      ({ code, text }) => code === 'DISK_LOG_UNREACHABLE' && text.includes(id),
    );

  let powerOn: () => unknown;
  await untilAvailable();
  await replace(writer, [''], 'before', () => {
    powerOn = cutPower(cloud, random, [...room, writer]);
  });
  // These hosts stay down, so `cloud.until` would wait for ever.
  const within = async (limitMs: number, look): Promise<boolean> => {
    for (
      const endMs = cloud.world.nowMs() + limitMs;
      cloud.world.nowMs() < endMs;
      await cloud.sleep(5 * secondMs)
    )
      if (await look()) return true;
    return false;
  };
  const isGivenUp = await within(2 * minuteMs, isWaiting);
  if (isGivenUp) {
    const { json, text } = await insist(cloud, site, 'POST', `/repair/disks/${id}`);
    check(json.givenUp?.includes(writer.name), 'True success', `the repair of volume ${id} gets ${text}`);
    cloud.world.fault('[a log is given up]');
    const isServed = await Promise.race([
      replace(random.pick(others), ['', 'before'], 'after').then(() => true),
      cloud.sleep(3 * minuteMs),
    ]);
    check(isServed, 'True success', `volume ${id} is repaired, and is not served`);
    check(
      await within(minuteMs, async () => (await isWaiting()) === false),
      'True status',
      `the repaired volume ${id} is said to wait`,
    );
  }
  powerOn();
  await untilFree(cloud, served);
  await untilAvailable();
  await replace(writer, [isGivenUp ? 'after' : 'before'], 'last');
  await untilAvailable();
  await must(cloud, 'DELETE', `${api}/volumes/${id}`);
  await readBack(cloud, random);
  await untilServersWrite(cloud);
};
