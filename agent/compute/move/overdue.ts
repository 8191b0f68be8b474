/**
 * Gives away the guests that a sick host's reconciler does not, as when its steps wait for a hung disk. It needs neither
 * a server's lock nor the hypervisor. Only that guest's permit runs out, so those that must stay run on.
 */
import { secondMs } from '../../../proto/units.ts';
import type { SelfCheck } from '../../membership/self-check.ts';
import { type Reconciler, startReconciler } from '../../runtime/reconciler.ts';
import type { LeaseHolder } from '../lease/holder.ts';
import { refusalText } from '../machine/host-fault.ts';
import { needsLease } from '../record/disks.ts';
import { isStranded } from '../record/move-transitions.ts';
import type { Server } from '../record/server.ts';
import { type HandOffParts, handOff } from './hand-off.ts';

const periodMs = 5 * secondMs;

interface OverdueParts extends HandOffParts {
  readonly lease: Pick<LeaseHolder, 'guard' | 'confirm' | 'withhold'>;
  readonly selfCheck?: Pick<SelfCheck, 'sickness'>;
}

export const startOverdueHandOffs = (parts: OverdueParts, overdue: () => readonly Server[]): Reconciler => {
  const { runtime, records, members, lease } = parts;

  const giveAway = async ({ projectId, id }: Server, signal: AbortSignal): Promise<void> => {
    // The reconciler's copy may be old.
    const server = await records.servers.get(projectId, id);
    const sickness = parts.selfCheck?.sickness();
    if (server?.host !== members.self || !sickness || !isStranded(server) || !needsLease(server)) return;
    await lease.confirm();
    await handOff(parts, server, {
      why: refusalText(parts, sickness),
      waits: false,
      withGroup: true,
      withFence: (then) => lease.withhold(id, signal, then),
    });
    parts.hosts.poke(members.self, id);
  };

  const reconcile = async (signal: AbortSignal): Promise<void> => {
    const tryOne = (server: Server): Promise<void> =>
      giveAway(server, signal).catch((error: unknown) =>
        runtime.log.warn('cannot give a server away', { server: server.id, error }),
      );
    // All at once, because each mostly waits.
    await Promise.all(overdue().map(tryOne));
  };
  return startReconciler({ runtime, reconcile }, { name: 'overdue guests', periodMs });
};
