/** Hosts in rooms, which are the zones of a cluster, and what can happen to a whole room. */
import { secondMs } from '../../../../proto/units.ts';
import type { Box } from '../box.ts';
import type { Cloud } from '../cloud.ts';
import { harm } from '../faults.ts';

/** The hosts with storage in each room. Small clusters come more often, because they cost less. */
const roomSizes = [
  ...Array(3).fill([2, 1, 1]),
  ...Array(4).fill([2, 2, 1]),
  ...Array(2).fill([3, 1, 1]),
  [2, 1, 1, 1],
  [2, 2, 2],
  [3, 2, 1],
  [3, 3, 1],
  [5, 1, 1],
  [4, 2, 1, 1],
  [3, 3, 3],
  [4, 4, 1],
  [6, 2, 1],
];
const hostsMax = 9;

/** One shape for each host. A room has one rack, two, or one for each host. */
export const drawRooms = (random, sizes = random.pick(roomSizes)) => {
  const racksMax = random.pick([1, 2, hostsMax, hostsMax]);
  const shapes = sizes.flatMap((size, room) =>
    Array.from({ length: size }, (_, at) => ({
      zone: racksMax === 1 ? 'wxyz'[room] : `${'wxyz'[room]}/r${1 + (at % racksMax)}`,
      capacity: random.pick(['100G', '100G', '200G']),
    })),
  );
  const order = random.sample(shapes, shapes.length);
  if (order.length < hostsMax && random.chance(0.15)) order.push({ ...random.pick(shapes), capacity: '0' });
  return order;
};

/** A host without a zone is a room of its own. */
export const roomOf = ({ zone, name }: Box): string => zone?.split('/')[0] ?? name;
export const roomsOf = ({ boxes }): Box[][] => [...Map.groupBy(boxes, roomOf).values()];
export const hasThreeRooms = (site): boolean =>
  roomsOf(site).filter((room) => room.some(({ stores }) => stores)).length >= 3;
export const nameOf = ([box]: Box[]): string => `room ${roomOf(box)}`;

/** Mostly a large one, and one that serves disks. */
export const drawRoom = (random, rooms: Box[][]): Box[] =>
  random.pick(
    rooms.flatMap((room) =>
      Array(room.length ** 2 * (room.some((box) => box.devices().size > 0) ? 3 : 1)).fill(room),
    ),
  );

/** Returns the way to end it. */
export const cutPower = (cloud: Cloud, random, room: Box[]) => {
  const ends = room.map((box) => harm(cloud, 'power cut', box, random, cloud.site));
  return () => ends.map((end) => end());
};

/** Its hosts still reach each other. Returns the way to end it. */
export const cutUplink = (cloud: Cloud, room: Box[]) => {
  const { world, network, boxes } = cloud;
  world.fault('room cut off');
  world.tell('fault:', nameOf(room), 'is cut off:', room.map(({ name }) => name).join(' '));
  cloud.faultsChangedMs = world.nowMs();
  const mends = room.flatMap(({ place }) =>
    boxes
      .filter((box) => !room.includes(box))
      .flatMap((other) => [network.cut(place, other.place), network.cut(other.place, place)]),
  );
  return () => mends.map((mend) => mend());
};

/** They stay on the roster until an operator removes them. */
export const destroy = (cloud: Cloud, boxes: Box[]): void => {
  const { world, site } = cloud;
  for (const box of boxes) {
    world.tell('fault:', box.name, 'is destroyed');
    Object.assign(box, { isRetired: true }).cutPower();
    site.boxes.splice(site.boxes.indexOf(box), 1);
  }
  cloud.faultsChangedMs = world.nowMs();
};

/** From before anyone has noticed until after the failover. */
export const drawCutMs = (random): number => random.pick([2, 6, 6, 12, 40]) * secondMs;
