/** Which hosts a server's networks allow it to be placed on. */
import type { HostId } from '../../../proto/ids.ts';
import type { Segment } from '../../fabric/spec/topology.ts';
import { networks, ports, routers } from '../model/collections.ts';
import { canCarry, listHosts } from '../model/hosts.ts';
import type { Reader } from '../store/port.ts';

const physicalSegments = async (reader: Reader, networkIds: readonly string[]): Promise<Segment[]> =>
  (await networks.getMany(reader, networkIds)).flatMap(({ segment }) =>
    segment.type === 'vxlan' ? [] : segment,
  );

const externalNetworkIds = async (reader: Reader, networkIds: readonly string[]): Promise<string[]> => {
  const interfaces = await Promise.all(networkIds.map((id) => ports.find(reader, 'interfaceOn', id)));
  const routerIds = interfaces.flat().map(({ deviceId }) => deviceId);
  return (await routers.getMany(reader, routerIds)).flatMap(({ gateway }) => gateway?.networkId ?? []);
};

export const hostFilter = async (
  reader: Reader,
  networkIds: readonly string[],
  needsDataPlane = false,
  isOverlayEncrypted = false,
): Promise<(hostId: HostId) => boolean> => {
  const own = await physicalSegments(reader, networkIds);
  const external = await physicalSegments(reader, await externalNetworkIds(reader, networkIds));
  if (own.length + external.length === 0 && !needsDataPlane && !isOverlayEncrypted) return () => true;
  const hosts = await listHosts(reader);
  // An external network that no host has any more should not keep servers from starting.
  const needed = [...own, ...external.filter((segment) => hosts.some((host) => canCarry(host, segment)))];
  // Nor should a lack of WireGuard on all hosts, as after a restore.
  const needsWireguard =
    own.length < networkIds.length && hosts.some(({ wireguard }) => wireguard && !wireguard.isUnable);
  return (id) => {
    const host = hosts.find(({ hostId }) => hostId === id);
    if (needsDataPlane && !host?.tunnel) return false;
    if (needsWireguard && host?.wireguard?.isUnable) return false;
    return needed.every((segment) => canCarry(host, segment));
  };
};
