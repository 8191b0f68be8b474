/** Nova's read-only proxy for Neutron's networks. As in Nova, it gives only their ids and names. */
import { ShoalError } from '../../../proto/error.ts';
import type { NetworkRecord } from '../../network/records.ts';
import { callerOf, param, type Serve } from './context.ts';

const viewNetwork = ({ id, name }: NetworkRecord) => ({ id, label: name, cidr: null });

export const listNetworks: Serve<'listNetworks'> = async ({ network }, request) => ({
  body: { networks: (await network.networks(callerOf(request))).map(viewNetwork) },
});

export const showNetwork: Serve<'showNetwork'> = async ({ network }, request) => {
  const id = param(request, 'id');
  const found = (await network.networks(callerOf(request))).find((candidate) => candidate.id === id);
  if (!found) throw new ShoalError('NOT_FOUND', `Network ${id} could not be found.`);
  return { body: { network: viewNetwork(found) } };
};
