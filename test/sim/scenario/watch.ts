/**
 * Puts that ask nobody afterwards, and readers who must see them all: the cluster's own scenario, with clients who do
 * little else (`client/watches.ts`).
 */
import { type ClusterParts, soundParts } from '../program/cluster-host.ts';
import type { Scenario } from '../scenario.ts';
import { shellRuntime } from '../shell-runtime.ts';
import { type ClusterFocus, runCluster } from './cluster.ts';

interface WatchFocus extends ClusterFocus {
  readonly splitRows?: number;
  /** Holds back unwatched puts, so that a reader can overtake them. */
  readonly putDelayMs?: number;
}

const withLatePuts = (parts: ClusterParts, { putDelayMs }: WatchFocus): ClusterParts => ({
  ...parts,
  tableRpc(given, host) {
    const rpc = parts.tableRpc(given, host);
    const request = async (to, method, body, options) => {
      if (body?.operations?.some(({ expects }) => expects === 'unwatched'))
        await shellRuntime(host).timers.sleep(putDelayMs);
      return rpc.request(to, method, body, options);
    };
    return putDelayMs ? { ...rpc, request } : rpc;
  },
});

export const watchScenario = (parts: ClusterParts = soundParts, focus: WatchFocus = {}): Scenario => ({
  name: 'watch',
  run: (world) =>
    runCluster(
      world,
      { ...withLatePuts(parts, focus), splitRows: focus.splitRows ?? world.random.pick([3, 10, 1_000]) },
      (random) => ({
        ...{ groups: 1, keys: 2, pairs: 2, readShare: 0.5, rowShare: 0.5 },
        watchShare: random.pick([0.7, 0.9]),
      }),
      focus,
    ),
});
