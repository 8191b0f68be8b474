/** Direct access to chunks, for callers with their own layout and checksums, such as disks. */
import type { Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import type { Ring } from '../ring/port.ts';
import type { Keepers } from './keepers.ts';
import type { SingleChunks } from './port.ts';
import { answerOver, askOver } from './replica/ask.ts';
import { openPlacement } from './replica/placement.ts';

export const singleChunks = ({
  rpc,
  ring,
  members,
  copies,
  stripes,
}: {
  readonly rpc: Rpc;
  readonly ring: Ring;
  readonly members: Members;
  readonly copies: Keepers;
  readonly stripes: Keepers;
}): SingleChunks => {
  const ask = askOver(rpc);
  answerOver(rpc)('collect', async ({ ids }) => {
    for (const id of ids) await copies.collectNow(id);
    return null;
  });
  return {
    placement: openPlacement(ring, members),
    async put(id, { bytes, signal, released }, user, claim) {
      const referred = copies.references.add([{ id, length: bytes.length }], user, claim);
      const sent = Promise.withResolvers<void>();
      try {
        await Promise.all([referred, copies.put(id, bytes, signal, referred, sent.resolve)]);
        void sent.promise.then(released);
      } catch (error) {
        // What is still being written would outlive its release.
        await Promise.allSettled([referred, sent.promise]);
        throw error;
      }
    },
    read: (id, signal) => copies.get.anywhere(id, signal),
    readPart: copies.get.part,
    retain: (chunk, user, claim) => (chunk.isStripe ? stripes : copies).references.add([chunk], user, claim),
    release: (chunk, user) => (chunk.isStripe ? stripes : copies).references.remove([chunk.id], user),
    collect(id) {
      // An owner that misses this finds the chunk on its next walk.
      for (const host of ring.owners(ring.partitionOf(id)))
        ask(host, 'collect', { ids: [id] }).catch(() => {});
    },
  };
};
