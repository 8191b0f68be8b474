/** The laws Opens and Shut, for hosts that unlock each other. */
import { minuteMs } from '../../../../proto/units.ts';
import { bindingOf, passphrase, tangKeysOf, unlocksWith } from '../../../fake/unlock.ts';
import { check } from '../cloud.ts';

const isRemoved = ({ hostId }, boxes): boolean =>
  boxes.some(({ ports: { peer } }) => peer?.roster.hasHad(hostId) && !peer.roster.has(hostId));

/** Before each step of the work, where the power could fail. A removed host is meant to stay locked. */
export const checkOpens = ({ boxes }) => {
  for (const box of boxes.filter((each) => each.volumes && !each.isRetired && !isRemoved(each, boxes))) {
    check(
      box.volumes.every(({ slots }) => slots[0] === passphrase),
      'Opens',
      `${box.name} has lost its passphrase`,
    );
    check(!box.isBound || unlocksWith(box, boxes), 'Opens', `a power cut now would lock ${box.name} out`);
    check(!unlocksWith(box, [box]), 'Shut', `${box.name} unlocks alone`);
  }
};

/** After the last fault. */
export const checkBindings = async (cloud) => {
  const { boxes } = cloud.site;
  const bound = boxes.filter(({ isBound }) => isBound);
  const removed = cloud.boxes.filter(
    (box) => box.isRetired && boxes.every(({ hostId }) => hostId !== box.hostId),
  );
  const without = (missing) => boxes.filter((box) => box !== missing);
  await cloud.until(
    'a binding that can spare any host',
    () => bound.every((box) => boxes.every((missing) => unlocksWith(box, without(missing)))),
    { law: 'Opens', withinMs: 3 * minuteMs },
  );
  await cloud.until(
    'the end of all old keys and slots',
    async () => {
      const generation = (await cloud.site.operate('GET', '/admin/keys')).json?.keys?.generation;
      const isCurrent = (peer) =>
        peer.generation === generation && boxes.some(({ hostId }) => hostId === peer.hostId);
      return (
        bound.every(
          (box) =>
            bindingOf(box).peers.every(isCurrent) &&
            box.volumes.every(({ slots }) => Object.keys(slots).length === 2),
        ) &&
        boxes.flatMap(tangKeysOf).every(([path]) => removed.every(({ hostId }) => !path.includes(hostId)))
      );
    },
    { law: 'Shut', withinMs: 3 * minuteMs },
  );
  for (const { name, files, events } of boxes)
    check(
      ![...files.values(), JSON.stringify(events)].some((text) => text.includes('$phrase')),
      'Shut',
      `${name} has stored the passphrase`,
    );
};
