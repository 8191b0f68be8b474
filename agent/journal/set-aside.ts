/**
 * Brings back the events that releases before 0.7.0 set aside as `cores.TIME.broken` because the data directory had been
 * copied. They also forgot the names of the host's own logs, which cannot be computed from their keys, so the blocks are
 * copied to logs with new names.
 *
 * Only for a host that is alone. Other hosts give the original logs back, and each event would then be there twice.
 */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import Hypercore from 'hypercore';
import { movePath } from '../base/durable-path.ts';
import type { HostKey } from '../peer/host-key.ts';
import type { Log } from '../runtime/ports.ts';
import { decodeBlock } from './block.ts';
import type { LogSet } from './log-set.ts';

interface Parts {
  readonly log: Log;
  readonly key: HostKey;
  readonly logs: Pick<LogSet, 'list' | 'restore'>;
}

const restoreCore = async ({ key, logs }: Parts, core: Hypercore): Promise<void> => {
  const signer = core.manifest?.signers[0]?.publicKey;
  const first = await core.get(0, { wait: false });
  if (!first || !signer || Buffer.compare(signer, key.keyPair.publicKey) !== 0) return;
  // The time of its first event names the new log, so an attempt that was cut short goes on in the same one.
  const [{ atMs }] = decodeBlock(first) as [{ atMs: number }];
  await logs.restore(Math.floor(atMs) - 1, core);
};

/** Throws if it is really damaged. It is only read. */
const restoreFolder = async (parts: Parts, path: string): Promise<void> => {
  await using stack = new AsyncDisposableStack();
  const storage = Hypercore.defaultStorage(path, { readOnly: true });
  stack.defer(() => storage.close());
  await storage.ready();
  const held = new Set(parts.logs.list().map(({ discoveryKey }) => discoveryKey));
  for (const discoveryKey of await Array.fromAsync(storage.createDiscoveryKeyStream())) {
    if (held.has(Buffer.from(discoveryKey).toString('hex'))) continue;
    const core = new Hypercore({ core: Hypercore.createCore(storage, { discoveryKey }), writable: false });
    stack.defer(() => core.close());
    await core.ready();
    await restoreCore(parts, core);
  }
};

/** Never throws for what it finds. A folder whose events are back is renamed to `cores.TIME.restored`. */
export const restoreSetAside = async (parts: Parts, directory: string): Promise<void> => {
  for (const name of (await readdir(directory)).filter((each) => /^cores\.\d+\.broken$/.test(each))) {
    const path = join(directory, name);
    try {
      await restoreFolder(parts, path);
      await movePath(path, path.replace(/broken$/, 'restored'));
      parts.log.info('a journal that was set aside is back', { path });
    } catch (error) {
      parts.log.warn('cannot bring back a journal that was set aside', { path, error: String(error) });
    }
  }
};
