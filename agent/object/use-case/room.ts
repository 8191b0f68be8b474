/**
 * Room for new bytes: in the cluster, and under the quotas of the container and the account. An upload is checked when it
 * begins. One that comes near a quota is checked again when all bytes have come, in turn with the writes that race with it.
 */

import { mapLimit } from '../../base/map-limit.ts';
import { chunkBytesMax } from '../../chunk/limits.ts';
import type { Amounts, EndReservation, ReadQuota } from '../../flow/reservations.ts';
import { areRecordDisksFull, requireRoom, whileRoom } from '../../membership/storage-room.ts';
import type { Tally } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import { fits, hasQuota, leftInAccount, leftUnder, overQuota, quotasOf } from '../access/quota.ts';
import { type AccountSums, accountSums } from '../container/account-sums.ts';
import type { Context } from '../context.ts';
import { listingPageRows, objectBytesMax, talliesInFlightMax } from '../limits.ts';
import { policyOf } from '../model/policy.ts';
import type { Place } from '../place.ts';
import type { AccountRow, ContainerRow } from '../records.ts';

/** A write that is this many times smaller than the room left is not checked again, which keeps small uploads fast. */
const smallWriteRatio = 1000;
const action = 'store the object';

interface Destination {
  readonly place: { readonly project: string };
  readonly container: ContainerRow;
  readonly account: AccountRow | undefined;
  /** Stored bytes that do not count against this write. Asked for only if it does not fit otherwise. */
  readonly spareBytes?: () => Promise<number>;
}

export interface Room {
  readonly bytesMax: number;
  /** The bytes to store. The stream fails with TOO_LARGE or DISK_FULL where they turn out not to fit. */
  pass(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array>;
  /** In place of `pass`, for the announced bytes of a copy that moves none. Throws TOO_LARGE. */
  take(): Promise<void>;
}

const partBytesIn = async ({ records }: Context, id: ContainerRow['id']): Promise<number> => {
  let bytes = 0;
  for await (const { row } of walkRows(records.multiparts, id, { limit: listingPageRows }))
    if (!row.isAborted) bytes += (await records.parts.tally(row.upload)).weight;
  return bytes;
};

/** The parts of unfinished multipart uploads count too. They are read first, because a completion moves them to the objects. */
export const quotaSums = async (context: Context, project: string): Promise<AccountSums> => {
  const partBytes = new Map<string, number>();
  await mapLimit(context.containers.walk(project), talliesInFlightMax, async ({ id }) => {
    partBytes.set(id, await partBytesIn(context, id));
  });
  return accountSums(context.containers, project, partBytes);
};

const tallyOf = async ({ containers }: Context, container: ContainerRow): Promise<Tally> =>
  (await containers.tallies([container]))[0] ?? { rows: 0, weight: 0 };

const leftInContainer = async (context: Context, container: ContainerRow): Promise<Amounts> => {
  const partBytes =
    container.metadata['quota-bytes'] === undefined ? 0 : await partBytesIn(context, container.id);
  const { rows, weight } = await tallyOf(context, container);
  return leftUnder(container.metadata, { rows, weight: weight + partBytes });
};

/** Small parts that came side by side each found room, so their sum is held to the container's quota. The check throws TOO_LARGE. */
export const completionCheck = async (
  context: Context,
  container: ContainerRow,
): Promise<(parts: readonly { readonly bytes: number }[]) => void> => {
  if (!hasQuota(container.metadata)) return () => {};
  const left = leftUnder(container.metadata, await tallyOf(context, container));
  return (parts) => {
    if (!fits({ count: 1, bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0) }, left)) throw overQuota();
  };
};

/** The quotas of a container, or those of an account. */
interface Bound {
  /** Where its writers queue. */
  readonly queue: string;
  readLeft(): Promise<Amounts>;
}

const boundsOf = (context: Context, { place: { project }, container, account }: Destination): Bound[] => {
  const bounds: Bound[] = [];
  const quotas = account ? quotasOf(account) : {};
  if (hasQuota(container.metadata))
    bounds.push({ queue: container.id, readLeft: () => leftInContainer(context, container) });
  if (Object.keys(quotas).length > 0)
    bounds.push({
      queue: project,
      readLeft: async () => leftInAccount(quotas, await quotaSums(context, project), policyOf(container)),
    });
  return bounds;
};

const quotaReader =
  ({ readLeft }: Bound): ReadQuota =>
  async () => {
    const left = await readLeft();
    return (added) => (fits(added, left) ? undefined : overQuota());
  };

const widened = ({ queue, readLeft }: Bound, spareBytes: number): Bound => ({
  queue,
  async readLeft() {
    const { count, bytes } = await readLeft();
    return { count, bytes: bytes + spareBytes };
  },
});

/** `bytes` is the announced length, if there is one. Throws TOO_LARGE and DISK_FULL. */
export const withRoom = async <Result>(
  context: Context,
  destination: Destination,
  bytes: number | undefined,
  write: (room: Room) => Promise<Result>,
): Promise<Result> => {
  requireRoom(context.members, action);
  const bounds: (Bound & { readonly left: Amounts })[] = [];
  const added = { count: 1, bytes: bytes ?? 0 };
  for (let bound of boundsOf(context, destination)) {
    let left = await bound.readLeft();
    if (!fits(added, left) && destination.spareBytes) {
      bound = widened(bound, await destination.spareBytes());
      left = await bound.readLeft();
    }
    if (!fits(added, left)) throw overQuota();
    bounds.push({ ...bound, left });
  }
  const bytesMax = Math.min(objectBytesMax, ...bounds.map(({ left }) => left.bytes));
  const boundsNear = (length: number): readonly Bound[] =>
    bounds.filter(({ left }) => !fits({ count: smallWriteRatio, bytes: length * smallWriteRatio }, left));

  const ends: EndReservation[] = [];
  const reserve = async (length: number): Promise<void> => {
    for (const bound of boundsNear(length))
      ends.push(await context.reserve(bound.queue, { count: 1, bytes: length }, quotaReader(bound)));
  };
  let reserving: Promise<void> | undefined;
  const take = (length = bytes ?? 0): Promise<void> => {
    reserving ??= reserve(length);
    return reserving;
  };
  async function* counted(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    let length = 0;
    for await (const piece of whileRoom(context.members, action, source)) {
      length += piece.length;
      if (length > bytesMax && bytesMax < objectBytesMax) throw overQuota();
      yield piece;
    }
    await take(length);
  }
  const isShort = bytes !== undefined && bytes <= chunkBytesMax && boundsNear(bytes).length === 0;

  let failure: unknown;
  try {
    return await write({ bytesMax, take, pass: (source) => (isShort ? source : counted(source)) });
  } catch (thrown) {
    failure = thrown;
    throw thrown;
  } finally {
    await reserving?.catch(() => {});
    for (const end of ends) await end(failure);
  }
};

/** A delete marker for an object that is not there frees nothing, so a full cluster stores none. Throws NOT_FOUND then. */
export const requireMarkerRoom = async ({ members, objects }: Context, place: Place): Promise<void> => {
  if (areRecordDisksFull(members)) await objects.get(place);
};
