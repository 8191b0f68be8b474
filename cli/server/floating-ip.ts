/** The floating IP that `server create` allocates and `server delete` releases. A metadata item links the two. */
import type { Client } from '../client.ts';
import type { Pairs } from '../command/values.ts';
import { allocateFloatingIp, floatingIps, portOfServer } from '../network/floating-ips.ts';
import { unlessMissing } from '../resource/kind.ts';
import type { Report } from '../resource/report.ts';
import { callBaseCompute } from '../resource/service.ts';

const metadataKey = 'shoal:floating-ip';

/** Without `networkId`, the address comes from the external network of the server's router. */
export const addFloatingIp = async (
  api: Client,
  report: Report,
  serverId: string,
  networkId?: string,
): Promise<void> => {
  const made = await allocateFloatingIp(api, networkId, await portOfServer(api, serverId));
  const metadata = { [metadataKey]: made.floating_ip_address };
  await callBaseCompute(api, 'POST', `/servers/${serverId}/metadata`, { metadata }).catch(
    async (thrown: unknown) => {
      await floatingIps.remove(api, made);
      throw thrown;
    },
  );
  report({ kind: floatingIps.noun, name: made.floating_ip_address, id: made.id });
};

/** An address that the user added, or has since taken off the server, is kept. */
export const releaseFloatingIp = async (
  api: Client,
  metadata: Pairs,
  attached: readonly string[],
): Promise<void> => {
  const address = metadata[metadataKey];
  if (address === undefined || !attached.includes(address)) return;
  const [found] = await floatingIps.query(api, { floating_ip_address: address });
  if (found) await floatingIps.remove(api, found).catch(unlessMissing);
};
