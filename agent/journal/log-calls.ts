/** What a reader asks the hosts that hold logs, both ends: which logs they have, and blocks of one. */
import { ShoalError } from '../../proto/error.ts';
import type { ClusterId, HostId } from '../../proto/ids.ts';
import {
  type BlockProof,
  BlockProofs,
  BlocksRequest,
  type LogCopy,
  type LogName,
} from '../../proto/message/journal.ts';
import { checker } from '../peer/check.ts';
import type { Rpc } from '../peer/port.ts';
import { proveBlock, verifyBlock } from './block-proof.ts';
import { fetchBytesMax, indexTimeoutMs } from './limits.ts';
import { logId } from './log.ts';
import { checkLogCopies, type LogSet } from './log-set.ts';

export const checkBlocksRequest = checker('request for journal blocks', BlocksRequest);
export const checkBlockProofs = checker('journal blocks', BlockProofs);

export interface LogCalls {
  /** The host's logs that have events. */
  index(host: HostId): Promise<readonly LogCopy[]>;
  /** Verified blocks in the order of `numbers`: at least the first. Throws DAMAGED and what the rpc throws. */
  blocks(host: HostId, name: LogName, numbers: readonly number[]): Promise<Uint8Array[]>;
}

export const serveLogCalls = (rpc: Rpc, logs: LogSet, isHolder: (author: string) => boolean): void => {
  rpc.handle('journal.index', (): LogCopy[] =>
    logs
      .list()
      .map(({ name, blocks }) => ({ name, blocks: blocks(), isHolder: isHolder(name.host) }))
      .filter(({ blocks }) => blocks > 0),
  );
  rpc.handle('journal.blocks', async (_from, body) => {
    const { log: id, numbers } = checkBlocksRequest(body);
    const log = logs.get(id);
    if (!log || numbers.some((number) => number >= log.blocks()))
      throw new ShoalError('NOT_FOUND', `Cannot read these blocks of journal log ${id}: they are not here`);
    const proofs: BlockProof[] = [];
    let bytes = 0;
    for (const number of numbers) {
      if (bytes >= fetchBytesMax) break;
      const proof = await proveBlock(log.core, number);
      proofs.push(proof);
      bytes += proof.block.length;
    }
    return proofs;
  });
};

export const openLogCalls = (rpc: Rpc, clusterId: ClusterId): LogCalls => ({
  index: async (host) =>
    checkLogCopies(await rpc.request(host, 'journal.index', null, { timeoutMs: indexTimeoutMs })),
  async blocks(host, name, numbers) {
    const proofs = checkBlockProofs(await rpc.request(host, 'journal.blocks', { log: logId(name), numbers }));
    return Promise.all(
      numbers.flatMap((number, at) => (proofs[at] ? verifyBlock(clusterId, name, number, proofs[at]) : [])),
    );
  },
});
