/** The periodic work on a process's exports. They share its timers, so an idle disk never wakes the process. */
import { openRota } from '../../base/rota.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { idleWritersPace } from '../limits.ts';
import type { EngineParts } from '../log/engine-parts.ts';
import { segmentName } from '../record.ts';
import type { DiskWriter } from '../writer.ts';
import type { Export } from './export.ts';

const checkEveryMs = 1_000;

export const watchExports = (
  { runtime, settings, hosts, copies }: EngineParts,
  exports: () => Iterable<Export>,
): Reconciler[] => {
  const rota = openRota<DiskWriter>(idleWritersPace);
  const refreshing = new WeakSet<DiskWriter>();

  const check = async (): Promise<void> => {
    for (const each of exports()) each.check();
  };

  /**
   * A writer learns from its register that it has lost the disk. It reads that out of turn if the guest has used the disk,
   * if a takeover has sealed its log, or if a host has come or gone, since this one may have been cut off from the seal.
   */
  const refresh = async (): Promise<void> => {
    rota.beginPass();
    const reachable = hosts.all().filter(hosts.isReachable).join();
    for (const each of exports()) {
      const writer = each.writer();
      if (!writer || refreshing.has(writer)) continue;
      const isOpen = copies.isOpen(segmentName(writer.log.active().segment));
      const state = [writer.useCount(), writer.mark(), isOpen, reachable].join();
      if (rota.isResting(writer, state)) continue;
      refreshing.add(writer);
      // Not awaited: a register without a quorum must not hold up the others.
      writer.log
        .refresh()
        .then(() => rota.rest(writer, state))
        .catch(reportUnexpected(runtime, 'check who holds a disk', 'GONE'))
        .finally(() => refreshing.delete(writer));
    }
  };

  return [
    startReconciler({ runtime, reconcile: check }, { name: 'checking exports', periodMs: checkEveryMs }),
    startReconciler(
      { runtime, reconcile: refresh },
      { name: 'rereading registers', periodMs: settings.refreshEveryMs },
    ),
  ];
};
