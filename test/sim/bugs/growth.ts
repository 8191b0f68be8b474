/** Planted bugs of a host whose partitions split. */
import { indexOfPartition } from '../../../agent/table/storage/keys.ts';
import { instead } from '../instead.ts';
import { soundParts } from '../program/cluster-host.ts';

const isWholeIndex = ({ to }) => to && Buffer.compare(to, indexOfPartition(0xffff).to) === 0;

/** The search for rows that are left finds none, so new partitions are compared and copied without their old rows. */
const readyAtOnce = {
  ...soundParts,
  tableStore: (store) => ({
    ...store,
    transact: (work) =>
      store.transact((writer) =>
        work({
          get: (key) => writer.get(key),
          range: (range) => (isWholeIndex(range) ? [] : writer.range(range)),
          put: (key, value) => writer.put(key, value),
          delete: (key) => writer.delete(key),
        }),
      ),
  }),
};

/** The upper half of the partitions is taken for empty, so it has no older owners to copy from. */
const emptyHalf = {
  ...soundParts,
  chunkRing: (ring) =>
    instead(ring, {
      ownerSets: (partition) =>
        ring.ownerSets(partition).slice(ring.splits > 0 && partition >= ring.partitionCount / 2 ? -1 : 0),
    }),
};

export const growthBugs = {
  'a partition that is copied before its rows are indexed under it': {
    parts: readyAtOnce,
    seen: /lacks \d+ rows|not linearizable/,
  },
  'chunks of a new partition that are not fetched from its parent': {
    parts: emptyHalf,
    seen: /lacks chunks/,
  },
};
