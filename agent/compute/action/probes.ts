/** Requests that a server's host answers from the running machine, without a change to the record. */
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Diagnostics, Hypervisor, Refusal } from '../hypervisor/port.ts';
import { consoleTimeoutMs } from '../limits.ts';

export interface Probes {
  diagnose(host: HostId, serverId: string): Promise<Diagnostics>;
  /** Sends a non-maskable interrupt, on which a guest that is set up for it writes a crash dump. */
  interrupt(host: HostId, serverId: string): Promise<unknown>;
}

/** Also answers the other hosts. */
export const openProbes = (rpc: Rpc, hypervisor: Hypervisor | Refusal): Probes => {
  const serve = (name: keyof Probes) => {
    rpc.handle(`compute.${name}`, async (_from, serverId) => {
      if ('refusal' in hypervisor)
        throw new ShoalError('CONFLICT', `This host runs no machines: ${hypervisor.refusal}`);
      return (await hypervisor[name](String(serverId))) ?? null;
    });
    return (host: HostId, serverId: string) =>
      rpc.request(host, `compute.${name}`, serverId, { timeoutMs: consoleTimeoutMs });
  };
  return { diagnose: serve('diagnose') as Probes['diagnose'], interrupt: serve('interrupt') };
};
