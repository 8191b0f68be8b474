/** Keeps the NICs of a machine in step with the ports of its server. */
import { asShoalError, ShoalError } from '../../../proto/error.ts';
import type { PortDetails } from '../../network/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Hypervisor, Nic, UserLink } from '../hypervisor/port.ts';
import type { Records, Server } from '../records.ts';
import { type Ports, portsOf, subnetAddressesOf } from '../server/server-ports.ts';

interface NicParts {
  readonly runtime: Runtime;
  readonly records: Records;
  readonly ports: Ports;
  readonly hypervisor: Hypervisor;
}

export const hasFabric = ({ capabilities }: Hypervisor): boolean => capabilities.nicLinks.includes('fabric');

const userLinkOf = (port: PortDetails): UserLink => {
  const ipv4 = subnetAddressesOf(port).find(({ subnet }) => subnet.ipVersion === 4);
  if (!ipv4)
    throw new ShoalError(
      'CONFLICT',
      `Cannot use port ${port.id}: user-mode networking needs an IPv4 address`,
    );
  const { address, subnet } = ipv4;
  return { kind: 'user', address, cidr: subnet.cidr, gateway: subnet.gatewayIp, hostName: port.dnsName };
};

export const nicOf = (hypervisor: Hypervisor, port: PortDetails): Nic => ({
  id: port.id,
  macAddress: port.macAddress,
  mtu: port.network.mtu,
  link: hasFabric(hypervisor) ? { kind: 'fabric', networkId: port.networkId } : userLinkOf(port),
});

/** A port that the machine can never take is released, which tells the caller that attaching failed. */
const addNic = async (parts: NicParts, serverId: string, port: PortDetails): Promise<void> => {
  try {
    await parts.hypervisor.attach(serverId, nicOf(parts.hypervisor, port));
  } catch (error) {
    if (asShoalError(error).retryable) throw error;
    parts.runtime.log.warn('cannot attach a port', { server: serverId, port: port.id, error });
    await parts.ports.release(port.id, serverId);
  }
};

const finishDetaching = async (
  { ports, records }: NicParts,
  server: Server,
  portId: string,
): Promise<void> => {
  await ports.release(portId, server.id);
  await records.servers.change(
    server.projectId,
    server.id,
    (current) =>
      current && {
        ...current,
        detachingPortIds: current.detachingPortIds?.filter((id) => id !== portId) ?? [],
      },
  );
};

/** Adds before it removes, because a guest may refuse to give up a NIC. */
export const syncNics = async (parts: NicParts, server: Server, signal: AbortSignal): Promise<void> => {
  const machine = await parts.hypervisor.definition(server.id);
  if (!machine || server.macAddress !== null) return;
  const { detachingPortIds = [] } = server;
  const wanted = (await portsOf(parts.ports, server)).filter(
    ({ id, hostId }) => hostId === server.host && !detachingPortIds.includes(id),
  );
  for (const port of wanted)
    if (!machine.nics.some(({ id }) => id === port.id)) await addNic(parts, server.id, port);
  for (const nic of machine.nics)
    if (!wanted.some(({ id }) => id === nic.id)) await parts.hypervisor.detach(server.id, nic.id, signal);
  for (const portId of detachingPortIds) await finishDetaching(parts, server, portId);
};
