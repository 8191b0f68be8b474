/** The operator turns `encryptOverlay` on and off. */
import { check } from '../cloud.ts';
import { checkClosedNamed, checkOverlay } from '../laws/encrypted.ts';
import { isOk } from '../site.ts';
import { obstacles } from '../wireguard.ts';

export const setOverlay = async ({ site, overlay }, value) => {
  if (!value) overlay.isEverywhere = false;
  const answer = await site.operate('PUT', '/settings/encryptOverlay', { value });
  // A call without an answer may take effect at any later time.
  if (!value && !isOk(answer)) overlay.mayTurnOff = true;
  return answer;
};

export const checkBlocked = async (cloud, box, obstacle, blockedSender?) => {
  Object.assign(box, { obstacle, blockedSender });
  const { status, text } = await setOverlay(cloud, true);
  Object.assign(box, { obstacle: undefined, blockedSender: undefined });
  check(
    status === 409 && text.includes(`Host ${box.name}:`) && obstacles[obstacle].test(text),
    'Encrypted',
    `"${obstacle}" on ${box.name} has not blocked the change: ${text}`,
  );
};

/** Before the faults begin. */
export const prepareOverlay = async (cloud, random) => {
  cloud.overlay = {};
  const to = random.pick(cloud.site.boxes);
  const from = random.pick(cloud.site.boxes.filter((box) => box !== to));
  await checkBlocked(cloud, to, random.pick(Object.keys(obstacles)), from);
  if (random.chance(0.3)) return;
  check(isOk(await setOverlay(cloud, true)), 'Encrypted', 'a green cluster refuses encryptOverlay');
  await checkOverlay(cloud);
  if (random.chance(0.3)) await checkClosedNamed(cloud, from, to);
};

export const overlayActions = {
  'encrypt the overlay': [3, async ({ cloud }) => isOk(await setOverlay(cloud, true))],
  'stop encrypting the overlay': [1, async ({ cloud }) => isOk(await setOverlay(cloud, false))],
};
