/**
 * A server with two disks, its restore points and its backups. Every call goes through any host, and is repeated on
 * another if that one dies. A point must be a state that the pair of disks had, and must stay readable until it is deleted.
 */
import { blockBytes, type PortableDisk } from '../../../agent/disk/port.ts';
import { ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Node, Program } from '../node.ts';
import { diskProcessesOf } from '../program/disk-processes.ts';
import type { World } from '../world.ts';
import { contentOf, type Machines, type openGuests } from './guests.ts';

export const diskIds = ['disk', 'second'];
const blocks = 16;
export const sizeBytes = blocks * blockBytes;
const pointsKept = 3;
const dataKey = new Uint8Array(32);

interface Point {
  readonly id: string;
  readonly disks: readonly PortableDisk[];
  readonly content: string;
  isInUse?: boolean;
}

const refsOf = (snapshotId: string) => diskIds.map((diskId) => ({ diskId, snapshotId }));

export const openTimeline = (
  world: World,
  nodes: readonly Node<Program>[],
  machines: Machines,
  { persist, sleep }: Pick<ReturnType<typeof openGuests>, 'persist' | 'sleep'>,
  isOver: () => boolean,
) => {
  const random = world.random.fork();
  const points: Point[] = [];
  const counts = { operations: 0 };
  /** The running guest: the content of both disks after each write that it sent, and how many were answered. */
  let guest: { readonly states: string[]; answered: number; isAlive(): boolean } | undefined;
  let stamp = 0;

  const anywhere = async (what: string, call) => {
    for (; ; await sleep(50)) {
      const node = random.pick(nodes);
      const service = machines.serviceOf(node);
      const outcome = service && (await persist(node, () => machines.serviceOf(node) !== service, call));
      if (outcome && 'error' in outcome) throw new Error(`${what}: ${outcome.error.message}`);
      if (outcome) return outcome.value;
    }
  };
  /** From its chunks alone, so that nothing but their loss can make it fail. */
  const contentFrom = (
    what: string,
    disks: readonly PortableDisk[],
    readChunk = undefined,
  ): Promise<string> =>
    anywhere(what, async (service) => {
      const contents = [];
      for (const disk of disks) {
        const whole = Buffer.alloc(sizeBytes);
        for await (const { offset, bytes } of service.disks.readPortable(
          disk,
          readChunk ?? service.readChunk,
          dataKey,
        ))
          whole.set(bytes, offset);
        contents.push(contentOf(whole));
      }
      return contents.join(' ');
    });
  const requireUnchanged = async ({ id, disks, content }: Point, readChunk = undefined): Promise<void> => {
    const found = await contentFrom(`reading ${id}`, disks, readChunk);
    if (found !== content) throw new Error(`${id} held ${content} and now holds ${found}`);
  };
  const remove = (id: string) =>
    anywhere(`deleting ${id}`, ({ disks }) => Promise.all(refsOf(id).map(disks.deleteSnapshot)));

  const take = async (kind: 'point' | 'backup'): Promise<Point> => {
    const id = `${kind}-${++stamp}`;
    const [running, answered] = [guest, guest?.answered];
    const options = { isUncounted: kind === 'backup', ...(random.chance(0.5) && { onCut() {} }) };
    await anywhere(`taking ${id}`, ({ disks }) => disks.points(refsOf(id), options));
    // A crash or takeover may itself cost the two disks different unflushed writes.
    const isUndisturbed = running && running === guest && running.isAlive() && !machines.isDamaged();
    const disks = await anywhere(`describing ${id}`, ({ disks }) =>
      Promise.all(refsOf(id).map(disks.describe)),
    );
    const content = await contentFrom(`reading ${id}`, disks);
    world.tell(id, 'holds', content);
    if (isUndisturbed && !running.states.includes(content, answered))
      throw new Error(`${id} is not one instant during its call: it holds ${content}`);
    counts.operations += 1;
    return { id, disks, content };
  };

  const keepPoints = async (): Promise<void> => {
    while (!isOver()) {
      await sleep(random.exponential(secondMs));
      points.push(await take('point'));
      const expired = points.length > pointsKept && random.pick(points.slice(0, -1));
      if (!expired || expired.isInUse) continue;
      points.splice(points.indexOf(expired), 1);
      await requireUnchanged(expired);
      await remove(expired.id);
    }
    for (const point of points) await requireUnchanged(point);
  };

  /** Slowly, so that the disks are overwritten, cleaned and swept meanwhile. */
  const backUp = async (): Promise<void> => {
    const target = new Map<string, Uint8Array>();
    const fromTarget = async ({ id }) =>
      target.get(id) ?? Promise.reject(new ShoalError('NOT_FOUND', `chunk ${id} was not backed up`));
    let last: Point | undefined;
    while (!isOver()) {
      const point = await take('backup');
      await sleep(random.exponential(4 * secondMs));
      for (const [index, disk] of point.disks.entries()) {
        const what = `copying ${point.id}`;
        for (const piece of await anywhere(what, ({ disks }) =>
          Array.fromAsync(disks.chunksOf(disk, last?.disks[index])),
        ))
          target.set(piece.id, await anywhere(what, ({ readChunk }) => readChunk(piece)));
      }
      await requireUnchanged(point, fromTarget);
      if (last) await remove(last.id);
      last = point;
    }
    if (last) await remove(last.id);
  };

  /** False if it could not read its disks. */
  const boot = async (epoch: number, expected: Point | undefined): Promise<boolean> => {
    const node = random.pick(nodes);
    const power = machines.powerOf(node);
    const pathOf = (diskId: string): string => `/${diskId}-${epoch}`;
    const isDead = (): boolean =>
      machines.powerOf(node) !== power ||
      (machines.serviceOf(node)?.disks.exports() ?? []).some(
        ({ writer, state }) => writer.epoch === epoch && state === 'lost',
      );
    const io = async (diskId: string, work, isGivenUp = isDead) => {
      const find = () => diskProcessesOf(world, node).devices.get(pathOf(diskId));
      const outcome = await persist(node, isGivenUp, work, find, (device) => find() === device);
      return outcome && 'value' in outcome ? outcome : undefined;
    };
    const contents: string[][] = [];
    for (const diskId of diskIds) {
      const request = { diskId, writer: { id: 'server', epoch }, socketPath: pathOf(diskId) };
      await persist(node, isDead, ({ disks }) => disks.release(diskId));
      await persist(node, isDead, ({ disks }) => disks.export(request));
      const found = await io(diskId, (device) => device.read(0, sizeBytes));
      if (!found) return false;
      contents.push(contentOf(found.value).split(','));
    }
    const state = (): string => contents.join(' ');
    if (expected && state() !== expected.content)
      throw new Error(
        `after a revert to ${expected.id}, which holds ${expected.content}, the disks hold ${state()}`,
      );
    const running = { states: [state()], answered: 0, isAlive: () => !isDead() };
    guest = running;
    for (
      const endMs = world.nowMs() + random.exponential(8 * secondMs);
      world.nowMs() < endMs && !isOver();
    ) {
      const [index, block, value] = [random.int(2), random.int(random.pick([2, blocks])), ++stamp];
      const bytes = Buffer.alloc(blockBytes, Buffer.from(value.toString(16).padStart(8, '0'), 'hex'));
      contents[index][block] = String(value);
      running.states.push(state());
      if (!(await io(diskIds[index], (device) => device.write(block * blockBytes, bytes)))) break;
      running.answered += 1;
      if (random.chance(0.2) && !(await io(diskIds[index], (device) => device.flush()))) break;
      await sleep(random.exponential(30));
    }
    guest = undefined;
    return true;
  };
  const runServer = async (): Promise<void> => {
    let rewound: Point | undefined;
    for (let epoch = 1; !isOver() || rewound; epoch++) {
      if (await boot(epoch, rewound)) rewound = undefined;
      if (isOver() || points.length === 0 || random.chance(0.5)) continue;
      const point = random.pick(points);
      point.isInUse = true;
      for (const ref of refsOf(point.id))
        await anywhere(`reverting to ${point.id}`, async ({ disks }) => {
          await disks.detach(ref.diskId, 'server');
          // The export of an earlier boot may still be opening, and claim the disk again.
          await disks.revert(ref).catch((error) => {
            throw error.code === 'CONFLICT' ? new ShoalError('BUSY', error.message) : error;
          });
        });
      point.isInUse = false;
      rewound = point;
    }
  };

  return {
    counts,
    /** Ends soon after `isOver`, and leaves nothing behind. */
    async run(): Promise<void> {
      for (const id of diskIds)
        await anywhere(`creating ${id}`, ({ disks }) => disks.create({ id, projectId: 'p', sizeBytes }));
      await Promise.all([runServer(), keepPoints(), backUp()]);
      for (const id of diskIds) await anywhere(`deleting ${id}`, ({ disks }) => disks.delete(id));
      for (const point of points) {
        await requireUnchanged(point);
        await remove(point.id);
      }
    },
  };
};
