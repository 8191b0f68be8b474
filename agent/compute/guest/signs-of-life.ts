/** Asks a server's host whether the guest answers, and for its screen. */
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Fabric } from '../../fabric/port.ts';
import type { Hypervisor } from '../../hypervisor/port.ts';
import type { Rpc } from '../../peer/port.ts';
import { computeRpc } from '../calls/rpc.ts';
import type { Guests } from './port.ts';

const limit = { timeoutMs: 60 * secondMs };

export const askSignsOfLife = (rpc: Rpc): Pick<Guests, 'answers' | 'screenshot'> => ({
  answers: ({ id, host }, sign) =>
    computeRpc(rpc).request(host as HostId, 'guest.answers', { serverId: id, sign }, limit),
  screenshot: ({ id, host }) => computeRpc(rpc).request(host as HostId, 'guest.screenshot', id, limit),
});

export const serveSignsOfLife = (
  { rpc, fabric }: { readonly rpc: Rpc; readonly fabric?: Pick<Fabric, 'probe'> | undefined },
  hypervisor: Hypervisor,
): void => {
  computeRpc(rpc).handle('guest.answers', async (_from, { serverId, sign }) => {
    const power = await hypervisor.power(serverId);
    if (power === 'off') return false;
    if (power !== 'running') throw new ShoalError('BUSY', `The machine is ${power ?? 'not on its host'}`);
    if (sign === 'agent') return hypervisor.pingGuest(serverId);
    // By the ids of its own ports, and never by an address that the caller names.
    const nics = (await hypervisor.definition(serverId))?.nics.filter(({ link }) => link.kind === 'fabric');
    if (!fabric || !nics?.length)
      throw new ShoalError('NOT_IMPLEMENTED', 'It is on no network, or its host has user-mode networking');
    return (await Promise.all(nics.map(({ id }) => fabric.probe(id, sign)))).includes(true);
  });
  computeRpc(rpc).handle('guest.screenshot', (_from, serverId) => hypervisor.screenshot(serverId));
};
