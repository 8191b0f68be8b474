/**
 * Where a range is split, by this host's rows of it. Any point is safe, and the middle is best for names in no order.
 *
 * Names in ascending order all go to the second child. Split in the middle, that child is nearly full again when the copy ends,
 * and each row is copied three times. So a range of large rows that grows at its end is split near its end.
 */
import { compareStamps, type Stamp } from '../../../proto/stamp.ts';
import { compareBytes } from '../../base/bytes.ts';
import type { Timers } from '../../runtime/ports.ts';
import type { KeyValueReader } from '../../store/key-value.ts';
import { appendedSampleRows, appendedShare, rangeBodyBytesPerRow } from '../limits.ts';
import { encodeSortKey, justAfter, type Place } from '../storage/keys.ts';
import { stemOf } from '../storage/range-map.ts';
import { type GroupRecord, scanGroup } from '../storage/row-store.ts';

interface World {
  readonly keyValue: KeyValueReader;
  readonly timers: Timers;
}

const pageRows = 5_000;
const nowhere = new Uint8Array();

/** What stands at that position of the rows; undefined where they are all of one stem up to there. */
const stemAt = async (
  { keyValue, timers }: World,
  place: Place,
  position: number,
  signal: AbortSignal,
): Promise<string | undefined> => {
  let from: Uint8Array = nowhere;
  let left = Math.floor(position);
  let first: string | undefined;
  for (;;) {
    const limit = Math.min(left + 1, pageRows);
    const page = scanGroup(keyValue, place, { from, to: null, reverse: false, limit, values: false });
    first ??= page.rows[0]?.sortKey;
    const last = page.rows.at(-1)?.sortKey;
    if (last === undefined || first === undefined) return undefined;
    left -= page.rows.length;
    if (left < 0 || page.complete) {
      const at = stemOf(last);
      return compareBytes(Buffer.from(stemOf(first)), Buffer.from(at)) < 0 ? at : undefined;
    }
    from = justAfter(Buffer.from(last));
    await timers.sleep(0, signal);
  }
};

const growsAtEnd = ({ keyValue }: World, place: Place, at: string): boolean => {
  const stampsBefore = (to: Uint8Array | null): Stamp[] =>
    scanGroup(keyValue, place, {
      from: nowhere,
      to,
      reverse: true,
      limit: appendedSampleRows,
      values: true,
      withoutBodies: true,
    }).rows.flatMap(({ state }) => (state?.kind === 'lww' ? [state.stamp] : []));
  const earlier = stampsBefore(encodeSortKey(at));
  return stampsBefore(null).every((last) => earlier.every((stamp) => compareStamps(last, stamp) > 0));
};

/** For a range that is too large: the first sort key of its second child. Undefined: it cannot be split. */
export const splitPoint = async (
  world: World,
  place: Place,
  { rows, bodyBytes = 0 }: GroupRecord,
  splitRows: number,
  signal: AbortSignal,
): Promise<string | undefined> => {
  const fullness = bodyBytes / (splitRows * rangeBodyBytesPerRow);
  const share = appendedShare / fullness;
  if (rows <= splitRows && share > 1 / 2) {
    const at = await stemAt(world, place, share * rows, signal);
    if (at !== undefined && growsAtEnd(world, place, at)) return at;
  }
  return stemAt(world, place, rows / 2, signal);
};
