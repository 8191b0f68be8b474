/** A server's nested fields, as people want to read them. */
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import type { Client } from '../client.ts';
import { images } from '../image/images.ts';
import { baseFlavors } from './flavors.ts';

/** The flavor or the image may have been deleted or be private, and then only its id is shown. */
const orNothing = (): undefined => undefined;

export const describeServer = async (api: Client, server: Server): Promise<Record<string, unknown>> => {
  const [flavorId, imageId] = [server.flavor.id, server.image === '' ? '' : server.image.id];
  const [flavor, image] = await Promise.all([
    flavorId ? baseFlavors.show(api, flavorId).catch(orNothing) : undefined,
    imageId ? images.show(api, imageId).catch(orNothing) : undefined,
  ]);
  const addresses = Object.entries(server.addresses).map(([network, all]) => [
    network,
    all.map(({ addr, ...more }) =>
      more['OS-EXT-IPS:type'] === 'floating'
        ? `${addr} (floating)`
        : `${addr} (${more['OS-EXT-IPS-MAC:mac_addr'] ?? 'fixed'})`,
    ),
  ]);
  return {
    flavor: flavor
      ? `${flavor.name} (${flavor.vcpus} vCPU, ${flavor.ram} MiB of memory, ${flavor.disk} GiB of disk)`
      : flavorId,
    image: image?.name ? `${image.name} (${image.id})` : imageId,
    addresses: Object.fromEntries(addresses),
    security_groups: server.security_groups?.map(({ name }) => name),
    'os-extended-volumes:volumes_attached': server['os-extended-volumes:volumes_attached']?.map(
      ({ id }) => id,
    ),
  };
};
