/** How a host answers the calls of `calls/host-calls.ts`. */

import { ShoalError } from '../../../proto/error.ts';
import type { Hypervisor } from '../../hypervisor/port.ts';
import type { Members } from '../../membership/port.ts';
import type { SelfCheck } from '../../membership/self-check.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { within } from '../../runtime/within.ts';
import { computeRpc } from '../calls/rpc.ts';
import type { Claims, Room } from '../capacity/claims.ts';
import { claimTrialMs, consoleAnswerBytesMax } from '../limits.ts';
import { refusalText } from '../machine/host-fault.ts';
import type { Records } from '../record/records.ts';
import type { Keeper } from './keeper.ts';

/** What a host that runs machines has; one that cannot says why. */
export type HostCompute =
  | { readonly hypervisor: Hypervisor; readonly keeper: Pick<Keeper, 'poke' | 'reconcile'> }
  | { readonly refusal: string };

export const serveHostCalls = (parts: {
  readonly rpc: Rpc;
  readonly runtime: Runtime;
  readonly members: Members;
  readonly selfCheck?: Pick<SelfCheck, 'tryStart'>;
  readonly records: Records;
  readonly claims: Claims;
  readonly host: HostCompute;
  readonly capacity: (driver: Room['driver']) => Room;
}): void => {
  const { runtime, records, claims, host, selfCheck } = parts;
  const rpc = computeRpc(parts.rpc);
  rpc.handle('compute.claim', async (_from, request) => {
    const { serverId, projectId, vcpus, memoryMiB, diskGiB, driver, devices } = request;
    if ('refusal' in host) throw new ShoalError('NO_CAPACITY', `Cannot run machines here: ${host.refusal}`);
    // A trial that fails makes `capacity` refuse. A start also needs the server's record.
    if (request.triesStart && selfCheck)
      await within(
        runtime,
        claimTrialMs,
        Promise.all([selfCheck.tryStart(driver), records.servers.get(projectId, serverId)]),
        () => {
          const silence = { action: 'start servers', why: 'there is no answer' };
          throw new ShoalError('NO_CAPACITY', refusalText(parts, silence));
        },
      );
    const claim = { serverId, projectId, vcpus, memoryMiB, diskGiB, atMs: runtime.clock.wallMs() };
    await claims.take(
      { ...claim, ...(driver && { driver }), ...(devices && { devices }) },
      parts.capacity(driver),
    );
    return null;
  });
  rpc.handle('compute.release', async (_from, { serverId }) => {
    if ('refusal' in host) await claims.release(serverId);
    // With a machine about, the claim is the keeper's to release, after it has looked at the record.
    else if (await host.hypervisor.power(serverId)) host.keeper.poke(serverId);
    else await claims.release(serverId);
    return null;
  });
  rpc.handle('compute.poke', (_from, { serverId }) => {
    if (!('refusal' in host)) host.keeper.poke(serverId);
    return null;
  });
  rpc.handle('compute.reconcile', async (_from, { serverId }) => {
    if (!('refusal' in host)) await host.keeper.reconcile(serverId);
    return null;
  });
  rpc.handle('compute.sshPort', async (_from, { serverId }) =>
    'refusal' in host ? null : ((await host.hypervisor.sshPort(serverId)) ?? null),
  );
  rpc.handle('compute.console', async (_from, { serverId }) => {
    if ('refusal' in host) throw new ShoalError('CONFLICT', `Cannot read a console here: ${host.refusal}`);
    return host.hypervisor.readConsole(serverId, consoleAnswerBytesMax);
  });
};
