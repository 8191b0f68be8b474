/** `shoal server convert`. */
import { ShoalError } from '../../proto/error.ts';
import { computeRoutes } from '../../proto/rest/compute.ts';
import type { Client } from '../client.ts';
import { type ServerRow, waitForStart } from './servers.ts';

/** Waits until the copy is complete. After a failure the server has its local disks as before. */
export const convertServer = async (api: Client, { id, name }: ServerRow): Promise<void> => {
  const params = { serverId: id };
  await api.call(computeRoutes.actOnServer, { params, json: { 'shoal-convertDisks': null } });
  await waitForStart(api, id);
  const { disks } = await api.call(computeRoutes.showServerDisks, { params });
  if (disks.some(({ storage }) => storage === 'local'))
    throw new ShoalError(
      'INTERNAL',
      `Cannot convert server "${name}". The agent log of its host has the reason`,
    );
};
