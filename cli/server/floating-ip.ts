/** The floating IP that `server create` allocates and `server delete` releases. A metadata item links the two. */
import { computeRoutes } from '../../proto/rest/compute.ts';
import type { Client } from '../client.ts';
import { addressesOf, type ServerRow } from './servers.ts';

interface FloatingIp {
  readonly id: string;
  readonly ip: string;
}

const metadataKey = 'shoal:floating-ip';
const path = '/v2.1/os-floating-ips';

export const addFloatingIp = async (
  api: Client,
  serverId: string,
  pool: string | undefined,
): Promise<void> => {
  const {
    floating_ip: { id, ip },
  } = await api.json<{ floating_ip: FloatingIp }>('compute', 'POST', path, { json: { pool } });
  try {
    await api.call(computeRoutes.updateMetadata, {
      params: { serverId },
      json: { metadata: { [metadataKey]: ip } },
    });
    await api.fetch('compute', 'POST', `/v2.1/servers/${serverId}/action`, {
      json: { addFloatingIp: { address: ip } },
    });
  } catch (thrown) {
    await api.fetch('compute', 'DELETE', `${path}/${id}`);
    throw thrown;
  }
};

/** An address that the user added, or has since taken off this server, is kept. */
export const releaseFloatingIp = async (api: Client, server: ServerRow): Promise<void> => {
  const address = server.metadata[metadataKey];
  if (address === undefined || !addressesOf(server, 'floating').includes(address)) return;
  const { floating_ips } = await api.json<{ floating_ips: FloatingIp[] }>('compute', 'GET', path);
  const found = floating_ips.find(({ ip }) => ip === address);
  if (found) await api.fetch('compute', 'DELETE', `${path}/${found.id}`);
};
