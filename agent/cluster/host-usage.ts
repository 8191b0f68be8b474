/** The usage history of this host, from the kernel's counters, and the route that fetches any host's. */

import { readdir, readFile } from 'node:fs/promises';
import { cpus, freemem, totalmem } from 'node:os';
import { usageRoutes } from '../../proto/rest/cluster/usage.ts';
import { secondMs } from '../../proto/units.ts';
import { openUsageHistory, total, type UsageReading, usagePeriodMs } from '../flow/usage-history.ts';
import type { Api } from '../http/frame.ts';
import type { Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { type Reconciler, startReconciler } from '../runtime/reconciler.ts';
import { findHost } from './serve-hosts.ts';

const askTimeoutMs = 5 * secondMs;
/** The unit of /proc/diskstats, whatever the disk's own. */
const sectorBytes = 512;

/** The fields of each line. Empty if the file is hidden, as in some containers. */
const tableOf = async (path: string): Promise<string[][]> =>
  (await readFile(path, 'utf8').catch(() => '')).split('\n').map((line) => line.trim().split(/[\s:]+/));

const namesIn = async (folder: string): Promise<Set<string>> =>
  new Set(await readdir(folder).catch(() => []));

const sumOf = (rows: readonly string[][], column: number, unit = 1): number | undefined =>
  total(rows.map((row) => unit * Number(row[column])));

/** Partitions, RAID sets, bridges and taps would count the same bytes again. */
const measure = async (): Promise<UsageReading> => {
  const wholeDisks = (await namesIn('/sys/block')).difference(await namesIn('/sys/devices/virtual/block'));
  const disks = (await tableOf('/proc/diskstats')).filter(([, , name = '']) => wholeDisks.has(name));
  const virtualLinks = await namesIn('/sys/devices/virtual/net');
  const links = (await tableOf('/proc/net/dev')).slice(2, -1);
  const physical = links.filter(([name = '']) => !virtualLinks.has(name));
  // A container or a dev cluster has only virtual links.
  const nics = physical.length > 0 ? physical : links;
  const cores = cpus().map(({ times }) => (times.user + times.nice + times.sys + times.irq) / secondMs);
  return {
    cpuSeconds: total(cores.map((seconds) => seconds / cores.length)),
    memoryBytes: totalmem() - freemem(),
    diskReadBytes: sumOf(disks, 5, sectorBytes),
    diskWrittenBytes: sumOf(disks, 9, sectorBytes),
    receivedBytes: sumOf(nics, 1),
    sentBytes: sumOf(nics, 9),
  };
};

interface HostUsageParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly http: Api;
  readonly members: Members;
}

export const startHostUsage = ({ runtime, rpc, http, members }: HostUsageParts): Reconciler => {
  const history = openUsageHistory(runtime.clock, measure);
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
