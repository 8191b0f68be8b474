/** The networks that a project can see, for Compute. */
import { mayUse, visibleNetworks } from '../model/access.ts';
import { trustedActions } from '../model/grants.ts';
import type { OfferedNetwork } from '../port.ts';
import type { Reader } from '../store/port.ts';

export const offeredNetworks = async (reader: Reader, projectId: string): Promise<OfferedNetwork[]> =>
  Promise.all(
    (await visibleNetworks(reader, projectId)).map(async (network) => ({
      ...network,
      isExternal:
        network.isExternal &&
        (await mayUse(reader, { projectId, isAdmin: false }, network, 'access_as_external')),
      trusted: await trustedActions(reader, projectId, network),
    })),
  );
