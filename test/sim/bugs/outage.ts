/** Planted bugs that stop disks, or lose chunks, while two hosts are down. */
import { ShoalError } from '../../../proto/error.ts';
import { instead } from '../instead.ts';
import type { OutageBug } from '../scenario/outage.ts';

const withSpare = (changes): OutageBug => ({
  parts: {
    chunkTables: (tables) => ({
      ...tables,
      rows: (schema) => ({ ...tables.rows(schema), ...(schema.name.includes('spare') && changes) }),
    }),
  },
});
const withoutRescue = (ring) =>
  instead(ring, { addSyncer: ({ rescue: _, ...syncer }) => ring.addSyncer(syncer) });

const noProgress = /no progress/;
const lost = /no replica is intact/;

/** With what the checkers must say. */
export const outageBugs: Record<string, OutageBug & { seen: RegExp }> = {
  'packs that are placed without regard to dead hosts': {
    disks: (world) => ({
      ...world,
      chunks: { ...world.chunks, placement: () => ({ splits: 0, avoided: new Uint8Array(1) }) },
    }),
    seen: noProgress,
  },
  'a disk register with three owners': {
    disks: (world) => ({
      ...world,
      tables: instead(world.tables, { registers: ({ name }) => world.tables.registers({ name }) }),
    }),
    seen: noProgress,
  },
  'a reference that waits for its home': {
    ...withSpare({ put: () => Promise.reject(new ShoalError('QUORUM_MISSED', 'There is no spare table')) }),
    seen: noProgress,
  },
  'a collector that overlooks spare references': {
    ...withSpare({ range: async () => ({ entries: [], more: false }) }),
    seen: lost,
  },
  'chunk repair that waits for the layout': {
    parts: { chunkRing: withoutRescue },
    seen: /copies are not restored/,
  },
  'references that stay on one host until the layout settles': {
    parts: { tableRing: withoutRescue },
    seen: lost,
  },
};
