/**
 * The chunks that reads on this host still need. A read takes no reference, so a collector asks all hosts about their
 * reads before it cuts a grace period short.
 *
 * A chunk is known here by 32 bits of its id. Two that share them only make one wait for the other's reader.
 */
import type { ChunkId } from '../../../proto/ids.ts';
import type { Members } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Log } from '../../runtime/ports.ts';
import type { Piece } from '../port.ts';
import { answerOver, askOver } from '../replica/ask.ts';

export interface OpenReads {
  /** Until it is disposed of, these chunks get their whole grace period. */
  hold(tags: Uint32Array | 'all'): Disposable;
  /** Those that no host is reading. Undefined unless every host that is up has answered. */
  unread(ids: readonly ChunkId[], signal: AbortSignal): Promise<ReadonlySet<ChunkId> | undefined>;
}

/** From the middle, which is part of the hash in a stripe's id too. */
const tagOf = (id: ChunkId): number => Number.parseInt(id.slice(24, 32), 16);

export const tagsOf = (pieces: readonly Piece[]): Uint32Array =>
  Uint32Array.from(pieces, ({ id }) => tagOf(id));

export const openReads = ({
  rpc,
  members,
  log,
}: {
  readonly rpc: Rpc;
  readonly members: Members;
  readonly log: Log;
}): OpenReads => {
  const ask = askOver(rpc);
  const reads = new Set<{ readonly tags: Uint32Array | 'all' }>();
  answerOver(rpc)('reading', async ({ tags }) => {
    const unread = new Set(tags);
    for (const read of reads) {
      if (read.tags === 'all') return { tags };
      for (const tag of read.tags) unread.delete(tag);
    }
    return { tags: tags.filter((tag) => !unread.has(tag)) };
  });

  return {
    hold(tags) {
      const read = { tags };
      reads.add(read);
      return { [Symbol.dispose]: () => void reads.delete(read) };
    },
    async unread(ids, signal) {
      const request = { tags: ids.map(tagOf) };
      const hosts = members.list().filter(({ hostId }) => members.isReachable(hostId));
      try {
        const answers = await Promise.all(hosts.map(({ hostId }) => ask(hostId, 'reading', request, signal)));
        const reading = new Set(answers.flatMap(({ tags }) => tags));
        return new Set(ids.filter((id) => !reading.has(tagOf(id))));
      } catch (thrown) {
        log.info('deleted data waits for a host to report its downloads', { thrown });
        return undefined;
      }
    },
  };
};
