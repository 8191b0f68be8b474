/** Direct access to chunks, for callers with their own layout and checksums, such as disks. */
import { hasCode, ShoalError } from '../../proto/error.ts';
import type { ChunkId } from '../../proto/ids.ts';
import type { Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import type { Ring } from '../ring/port.ts';
import type { Keepers } from './keepers.ts';
import type { SingleChunks } from './port.ts';
import { answerOver, askOver } from './replica/ask.ts';
import { isQuorumUp, isWellPlaced, openPlacement } from './replica/placement.ts';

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
    for (const id of ids) await copies.collection.collectNow(id);
    return null;
  });
  const placement = openPlacement(ring, members);

  /** Also aborts once gossip finds too many owners down, if another id would do. Their timeouts take much longer. */
  const watchOwners = (id: ChunkId, signal: AbortSignal): Disposable & { readonly signal: AbortSignal } => {
    const stop = new AbortController();
    const abort = (): void => stop.abort(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    const unwatch = members.onChange(() => {
      if (!isQuorumUp(members, ring.ownerSets(ring.partitionOf(id))) && !isWellPlaced(placement(), id))
        stop.abort(new ShoalError('QUORUM_MISSED', `Cannot store chunk ${id}: its hosts have gone down`));
    });
    return {
      signal: stop.signal,
      [Symbol.dispose]() {
        signal.removeEventListener('abort', abort);
        unwatch();
      },
    };
  };

  return {
    placement,
    async put(id, { bytes, signal, released, reserveShare }, user, claim, diskClass) {
      using watch = watchOwners(id, signal);
      const referred = copies.references.add([{ id, length: bytes.length }], user, claim, diskClass);
      const sent = Promise.withResolvers<void>();
      try {
        await Promise.all([
          referred,
          copies.put(id, bytes, watch.signal, referred, sent.resolve, true, diskClass, reserveShare),
        ]);
        void sent.promise.then(released);
      } catch (error) {
        // What is still being written would outlive its release.
        await Promise.allSettled([referred, sent.promise]);
        throw error;
      }
    },
    read: (id, signal) => copies.get.anywhere(id, signal),
    readPart: copies.get.part,
    retain: (chunk, user, claim, diskClass) =>
      (chunk.isStripe ? stripes : copies).references.add([chunk], user, claim, diskClass),
    async release({ id, isStripe }, user) {
      const { references, debts } = isStripe ? stripes : copies;
      try {
        await references.remove([id], user);
      } catch (error) {
        if (!hasCode(error, 'QUORUM_MISSED')) throw error;
        await debts.add(user, [id]);
      }
    },
    collect(id) {
      // An owner that misses this collects the chunk after its grace period.
      for (const host of ring.owners(ring.partitionOf(id)))
        ask(host, 'collect', { ids: [id] }).catch(() => {});
    },
  };
};
