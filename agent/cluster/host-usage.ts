/** The usage history of this host, from the kernel's counters, and the route that fetches any host's. */

import { usageRoutes } from '../../proto/rest/cluster/usage.ts';
import { secondMs } from '../../proto/units.ts';
import { openUsageHistory, type UsageReading, usagePeriodMs } from '../flow/usage-history.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import { findHost } from './find-host.ts';
import { type LiveUsageParts, serveLiveUsage } from './live-usage.ts';

const askTimeoutMs = 5 * secondMs;

interface HostUsageParts extends LiveUsageParts {
  measure(): Promise<UsageReading>;
}

export const startHostUsage = (parts: HostUsageParts): Reconciler => {
  const { runtime, rpc, http, members, measure } = parts;
  const history = openUsageHistory(runtime.clock, measure);
  serveLiveUsage(parts, history);
  rpc.handle('cluster.usage', history.read);
  http.serve(usageRoutes.showHostUsage, async ({ params }) => ({
    body: (await rpc.request(findHost(members, params.host).hostId, 'cluster.usage', null, {
      timeoutMs: askTimeoutMs,
    })) as Awaited<ReturnType<typeof history.read>>,
  }));
  return startReconciler(
    { runtime, reconcile: history.sample },
    { name: 'host usage', periodMs: usagePeriodMs },
  );
};
