/**
 * Room for new bytes: in the cluster, and under the quotas of the container and the account. An upload is checked when it
 * begins. The account's byte quota is checked again when all bytes have come, in turn with the writes that race with it.
 */

import { mapLimit } from '../../base/map-limit.ts';
import { chunkBytesMax } from '../../chunk/limits.ts';
import type { EndReservation, ReadQuota } from '../../flow/reservations.ts';
import { areRecordDisksFull, requireRoom, whileRoom } from '../../membership/storage-room.ts';
import type { Tally } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import { accountBytesLeft, bytesLeft, hasQuota, overQuota, quotasOf } from '../access/quota.ts';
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

const containerRoom = async (context: Context, container: ContainerRow, bytes: number | undefined) => {
  const partBytes =
    container.metadata['quota-bytes'] === undefined ? 0 : await partBytesIn(context, container.id);
  const { rows, weight } = await tallyOf(context, container);
  return bytesLeft(container.metadata, { rows, weight: weight + partBytes }, bytes);
};

/** Parts that came side by side each found room, so their sum is held to the container's quota. The check throws TOO_LARGE. */
export const completionCheck = async (
  context: Context,
  container: ContainerRow,
): Promise<(parts: readonly { readonly bytes: number }[]) => void> => {
  if (!hasQuota(container.metadata)) return () => {};
  const { rows, weight } = await tallyOf(context, container);
  return (parts) => {
    bytesLeft(container.metadata, { rows, weight: parts.reduce((sum, { bytes }) => sum + bytes, weight) }, 0);
  };
};

/** `bytes` is the announced length, if there is one. Throws TOO_LARGE and DISK_FULL. */
export const withRoom = async <Result>(
  context: Context,
  { place: { project }, container, account }: Destination,
  bytes: number | undefined,
  write: (room: Room) => Promise<Result>,
): Promise<Result> => {
  requireRoom(context.members, action);
  const [quotas, policy] = [account ? quotasOf(account) : {}, policyOf(container)];
  const hasAccountQuota = Object.keys(quotas).length > 0;
  const bytesMax = Math.min(
    hasQuota(container.metadata) ? await containerRoom(context, container, bytes) : objectBytesMax,
    hasAccountQuota
      ? accountBytesLeft(quotas, await quotaSums(context, project), policy, bytes)
      : objectBytesMax,
  );
  const mustReserve = (length = Infinity): boolean => hasAccountQuota && length * smallWriteRatio > bytesMax;

  const readQuota: ReadQuota = async () => {
    const sums = await quotaSums(context, project);
    return (added) => {
      const fits = (limit: string | undefined, used = 0): boolean =>
        limit === undefined || used + added.bytes <= Number(limit);
      const isWithin =
        fits(quotas['quota-bytes'], sums.bytes) &&
        fits(quotas[`quota-bytes-policy-${policy}`], sums.byPolicy.get(policy)?.bytes);
      return isWithin ? undefined : overQuota();
    };
  };
  let reservation: Promise<EndReservation> | undefined;
  const take = async (length = bytes ?? 0): Promise<void> => {
    if (!mustReserve(length)) return;
    reservation ??= context.reserve(project, { count: 1, bytes: length }, readQuota);
    await reservation;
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
  const isShort = bytes !== undefined && bytes <= chunkBytesMax && !mustReserve(bytes);

  let failure: unknown;
  try {
    return await write({ bytesMax, take, pass: (source) => (isShort ? source : counted(source)) });
  } catch (thrown) {
    failure = thrown;
    throw thrown;
  } finally {
    await reservation?.then(
      (end) => end(failure),
      () => {},
    );
  }
};

/** A delete marker for an object that is not there frees nothing, so a full cluster stores none. Throws NOT_FOUND then. */
export const requireMarkerRoom = async ({ members, objects }: Context, place: Place): Promise<void> => {
  if (areRecordDisksFull(members)) await objects.get(place);
};
