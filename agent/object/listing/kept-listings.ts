/**
 * Listings that are asked for again and again (by dashboards, sync tools, mounts), as they were last answered. Whether they
 * still hold is asked of the owners each time: a digest stands for all rows of a container (`table/port.ts`).
 *
 *   asked for first ── made
 *   again           ── digest d ── made ── kept with d
 *   once more       ── digest d still: nothing was changed since before it was made ── as it is kept
 *
 * The digest is taken before the listing is made, so what comes between the two makes the next digest another one. Of many
 * who ask at once one is served, and all others by the next that is made.
 */

import { boundedMap } from '../../base/bounded-map.ts';
import { coalesce } from '../../base/coalesce.ts';
import type { Clock } from '../../runtime/ports.ts';
import { keptListingBytesMax, keptListingsBytesMax, seenListingsMax } from '../limits.ts';
import type { ObjectFacts } from '../object-row.ts';
import type { ContainerRow, Records } from '../records.ts';

export interface Listing {
  readonly body: Uint8Array;
  /** Names in it. */
  readonly count: number;
  /** When the first of its objects expires; Infinity: none does. */
  readonly untilMs: number;
}

/** When a listing that shows these, or folders for their sake, is no longer what it was, though nothing was changed. */
export const untilMsOf = (rows: readonly Pick<ObjectFacts, 'deleteAtSeconds'>[]): number =>
  rows.reduce(
    (least, { deleteAtSeconds }) => Math.min(least, (deleteAtSeconds ?? Infinity) * 1_000),
    Infinity,
  );

interface Kept extends Listing {
  readonly digest: string;
}

export interface KeptListings {
  /** `query` tells all that the listing depends on beside the container's rows. Throws what `make` throws, and what a read does. */
  listing(
    container: Pick<ContainerRow, 'id' | 'isUnposted'>,
    query: string,
    make: () => Promise<Listing>,
  ): Promise<Listing>;
}

export const openKeptListings = ({
  records: { objects, posts },
  clock,
}: {
  readonly records: Pick<Records, 'objects' | 'posts'>;
  readonly clock: Pick<Clock, 'wallMs'>;
}): KeptListings => {
  /** 'seen': asked for, with no answer kept. The least weight bounds the number of entries. */
  const kept = boundedMap<string, Kept | 'seen'>(keptListingsBytesMax, (one) =>
    Math.max(keptListingsBytesMax / seenListingsMax, one === 'seen' ? 0 : one.body.length),
  );

  const digestOf = async ({
    id,
    isUnposted,
  }: Pick<ContainerRow, 'id' | 'isUnposted'>): Promise<string | undefined> => {
    const digests = await Promise.all([objects.digest(id), isUnposted ? 'none' : posts.digest(id)]);
    return digests.includes(undefined) ? undefined : digests.join();
  };

  const makes = new Map<string, () => Promise<Listing>>();
  const makeShared = coalesce(async (key: string) => makes.get(key)?.());
  const makeOnce = async (key: string, make: () => Promise<Listing>): Promise<Listing> => {
    makes.set(key, make);
    try {
      return (await makeShared(key)) ?? (await make());
    } finally {
      if (makes.get(key) === make) makes.delete(key);
    }
  };

  return {
    async listing(container, query, make) {
      // Who read that there are posts must not be served by one who read that there are none.
      const key = `${container.id} ${container.isUnposted ? 'unposted' : 'posted'} ${query}`;
      const last = kept.get(key);
      if (!last) {
        kept.set(key, 'seen');
        return makeOnce(key, make);
      }
      const digest = await digestOf(container);
      if (last !== 'seen' && last.digest === digest && clock.wallMs() < last.untilMs) return last;
      const made = await makeOnce(key, make);
      kept.set(key, digest && made.body.length <= keptListingBytesMax ? { ...made, digest } : 'seen');
      return made;
    },
  };
};
