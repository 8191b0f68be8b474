/** The law True status for one fault in a green cluster: the operator is told its host and its cause. */
import { basename } from 'node:path';
import { secondMs } from '../../../../proto/units.ts';
import { untilIn } from '../../until.ts';
import type { Box } from '../box.ts';
import { check } from '../cloud.ts';
import { holdersOf, isHeard } from '../lan.ts';

const namedMs = 90 * secondMs;

const found = (code: string) => (box: Box, details) =>
  details.some((each) => each.code === code && each.subject.name === box.name);
const hasEnded = (box: Box, ...words: string[]) =>
  !box.agent && words.every((word) => box.lastWords?.includes(word));
/** Through it, the host's routers reach the LAN. */
export const hasEdge = ({ node }: Box): boolean =>
  node.shared.get('kernel')?.plan?.namespaces.some(({ name }) => name.startsWith('edge'));
const lanNamed = (box: Box, details) => !hasEdge(box) || found('LAN_UNREACHABLE')(box, details);
/** Or the agent can do without the file. */
const fileNamed = (box: Box) => box.agent || hasEnded(box, basename(box.damagedFile));

const isNamed = {
  'read-only disk': found('HOST_SICK'),
  'hung disk': found('HOST_SICK'),
  'slow disk': (box: Box, details) => box.ailments.slowMs < secondMs || found('DISK_SLOW')(box, details),
  'worn disk': found('DISK_FAILING'),
  'deleted store': found('HOST_SICK'),
  'lossy cable': (box: Box, details) =>
    details.some(({ code, text }) => code === 'LINK_LOSSY' && text.includes(`with ${box.name}`)) &&
    !found('HOST_DEAD')(box, details),
  'suspended guests': ({ machines }: Box, details) =>
    [...machines].every(
      ([id, { power }]) =>
        power !== 'frozen' ||
        details.some(({ code, subject }) => code === 'SERVER_HUNG' && subject.id === id),
    ),
  'pulled cable': lanNamed,
  'wrong VLAN': found('LAN_UNREACHABLE'),
  'firewall on the bridge': lanNamed,
  'forward chain': lanNamed,
  'flipped bit': fileNamed,
  'wrong key': (box: Box) => hasEnded(box, basename(box.damagedFile)),
  clone(box: Box) {
    const clone = box.cloud.boxes.findLast(({ hostId }) => hostId === box.hostId);
    return box.agent && hasEnded(clone, box.address, clone.address);
  },
};

/** While the fault lasts. The one address goes to a host that is well, and that the LAN hears. */
export const checkNamed = async (cloud, kind: string, box: Box): Promise<void> => {
  const other = cloud.site.boxes.find((each) => each !== box);
  if (kind in isNamed)
    await untilIn(
      cloud.world,
      `True status: "${kind}" of ${box.name} is not named`,
      async (saw) => {
        const { details = [], findings } = (await cloud.site.health(other)) ?? {};
        saw([findings, box.lastWords]);
        return isNamed[kind](box, details);
      },
      { withinMs: namedMs, everyMs: secondMs },
    );
  if (!cloud.hasLan) return;
  const isFit = (holder) =>
    isHeard(holder) && (holder !== box || !['read-only disk', 'hung disk', 'isolation'].includes(kind));
  await untilIn(
    cloud.world,
    `True status: after "${kind}" of ${box.name}, the one address has no fit holder`,
    async (saw) => {
      const holders = holdersOf(cloud);
      saw(holders.map(({ name }) => name));
      return holders.some(isFit);
    },
    { withinMs: namedMs, everyMs: secondMs },
  );
};

/** No host can start programs. None is better than another, so the guests of `ids` write on where they are. */
export const checkAllSick = async (cloud, ids: readonly string[]): Promise<void> => {
  const { site, world, records, boots } = cloud;
  const before = new Map(boots);
  await cloud.sleep(60 * secondMs);
  const { details, findings } = await site.health();
  check(
    site.boxes.every((box) => found('HOST_SICK')(box, details)),
    'True status',
    `no host can start programs, and health says ${findings}`,
  );
  for (const id of ids)
    check(
      boots.get(id) === before.get(id) && world.nowMs() - records.diskOf(id).wroteAtMs < 10 * secondMs,
      'Kept',
      `all hosts are sick in the same way, and server ${id} was stopped`,
    );
};

/** Until the result is called, only `victim` fails. What it has concluded while it was cut off makes no other host dead. */
export const watchOthers = ({ site, world }, victim: Box): (() => void) => {
  const others = site.boxes.filter((box) => box !== victim);
  for (const box of others)
    box.onDeath = (name) =>
      name === victim.name ||
      world.fail(new Error(`True status: ${box.name} holds the healthy ${name} dead`));
  return () => {
    for (const box of others) box.onDeath = undefined;
  };
};
