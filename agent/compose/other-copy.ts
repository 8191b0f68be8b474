/**
 * A host whose rows are damaged, outdated or missing copies them from the other hosts. The same fault may have hit all of
 * them, so it first waits until one says that its own rows are intact. Until then it keeps its store, disk logs, chunks and
 * servers as they are. A host that waits here, or is still copying, does not say so: the last copy is never given up.
 */
import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import { askState } from '../cluster/host-state.ts';
import type { Peer } from '../peer/open-peer.ts';
import type { AgentContext } from './context.ts';

const askEveryMs = secondMs;
const asksPerLogLine = 30;
const manual = 'See "No host has usable metadata" in docs/operate/recovery.md';

/** Throws DAMAGED if the cluster has no other host. */
export const awaitOtherCopy = async (
  { runtime, directory, stopping }: Pick<AgentContext, 'runtime' | 'directory' | 'stopping'>,
  { rpc, roster }: Pick<Peer, 'rpc' | 'roster'>,
  why: string,
  onWait?: () => void,
): Promise<void> => {
  const isIntact = async (host: HostId): Promise<boolean> => {
    const state = await askState({ runtime, rpc }, host);
    return state?.isWhole === true && state.layoutNewest > 0;
  };
  for (let asks = 0; ; asks++) {
    const others = roster.list().flatMap(({ hostId }) => (hostId === rpc.self ? [] : hostId));
    if (others.length === 0)
      throw new ShoalError(
        'DAMAGED',
        `Cannot use ${directory}/rows: ${why}, and there is no other host to copy them from: restore a backup. ${manual}`,
      );
    if ((await Promise.all(others.map(isIntact))).includes(true)) return;
    if (asks === 0) onWait?.();
    if (asks % asksPerLogLine === 0)
      runtime.log.error(
        `cannot use the rows of this host: ${why}. The agent waits for a host with intact rows. Start the other hosts. ${manual}`,
      );
    await runtime.timers.sleep(askEveryMs, stopping);
  }
};
