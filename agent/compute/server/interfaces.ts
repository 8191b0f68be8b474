/** Attaching and detaching ports. Each request is one durable write; the server's host then changes the machine. */

import { hasCode, ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { isAdmin, type Principal } from '../../http/port.ts';
import type { Members } from '../../membership/port.ts';
import type { NicRequest, PortDetails } from '../../network/port.ts';
import type { HostCalls } from '../host/host-calls.ts';
import type { FleetStore } from '../place/fleet.ts';
import { requireFeatures } from '../place/offers.ts';
import type { Server } from '../records.ts';
import { requireHost } from './host-status.ts';
import { bindingOf, type Ports } from './server-ports.ts';
import { checkNicCount } from './server-request.ts';
import { requireUnlocked } from './server-state.ts';
import type { Servers } from './servers.ts';

export interface Interfaces {
  /** Throws NOT_FOUND unless the server has the port. */
  show(principal: Principal, serverId: string, portId: string): Promise<PortDetails>;
  /** Waits for the machine to get the NIC. If its host refuses, the port is released and CONFLICT is thrown. */
  attach(
    principal: Principal,
    serverId: string,
    nic: NicRequest | 'default',
    tag?: string,
  ): Promise<PortDetails>;
  /** The port is released later, once the guest has given up the NIC. */
  detach(principal: Principal, serverId: string, portId: string): Promise<void>;
}

const conflict = (server: Server, reason: string): ShoalError =>
  new ShoalError('CONFLICT', `Cannot change the interfaces of instance ${server.id}: ${reason}`);

export const openInterfaces = (parts: {
  readonly members: Members;
  readonly fleet: FleetStore;
  readonly servers: Servers;
  readonly ports: Ports;
  readonly hosts: HostCalls;
}): Interfaces => {
  const { members, servers, ports, hosts } = parts;

  const requireIdle = (principal: Principal, server: Server): HostId => {
    requireUnlocked(principal, server);
    requireFeatures(members, server, 'attach');
    const host = requireHost(members, server, 'change the interfaces of');
    if (server.taskState !== null) throw conflict(server, `it is in task_state ${server.taskState}`);
    if (server.move) throw conflict(server, 'it is moving to another host');
    if (server.mode) throw conflict(server, `it is in vm_state ${server.mode}`);
    if (server.vmState === 'error') throw conflict(server, 'it is in vm_state error');
    if (server.macAddress !== null) throw conflict(server, 'it was created before the cloud had networks');
    return host;
  };

  const show: Interfaces['show'] = async (principal, serverId, portId) => {
    await servers.show(principal, serverId);
    const port = (await ports.ofDevice(serverId)).find(({ id }) => id === portId);
    if (port) return port;
    throw new ShoalError('NOT_FOUND', `Port ${portId} is not attached to instance ${serverId}`);
  };

  return {
    show,
    async attach(principal, serverId, nic, tag) {
      const server = await servers.show(principal, serverId);
      const host = requireIdle(principal, server);
      checkNicCount((await ports.ofDevice(serverId)).length + 1);
      const caller = { projectId: server.projectId, isAdmin: isAdmin(principal) };
      const [plan] = await ports.plan(caller, nic === 'default' ? nic : [nic], []);
      if (!plan) throw new Error('one NIC was requested and none was planned');
      const canCarry = await ports.hostFilter([plan.networkId]);
      if (!canCarry(host)) throw conflict(server, `its host is not connected to network ${plan.networkId}`);
      // Lets the host finish an earlier detachment of this port, which would otherwise release it again.
      if (server.detachingPortIds?.includes(plan.portId)) await hosts.reconcile(host, serverId);
      if (tag !== undefined)
        await servers.update(principal, serverId, (current) => ({
          ...current,
          nicTags: { ...current.nicTags, [plan.portId]: tag },
        }));

      await ports.attach(caller, plan, await bindingOf(parts.fleet, server));
      await hosts.reconcile(host, serverId).catch((thrown: unknown) => {
        // The port stays DOWN until the host gets to it.
        if (!hasCode(thrown, 'TIMEOUT', 'UNREACHABLE')) throw thrown;
      });
      const port = await ports.get(plan.portId);
      if (port?.deviceId !== serverId) throw conflict(server, 'its host could not add the interface');
      return port;
    },
    async detach(principal, serverId, portId) {
      await show(principal, serverId, portId);
      const { host } = await servers.update(principal, serverId, (server) => {
        requireIdle(principal, server);
        const { [portId]: _, ...nicTags } = server.nicTags ?? {};
        return { ...server, nicTags, detachingPortIds: [...new Set(server.detachingPortIds).add(portId)] };
      });
      if (host !== null) hosts.poke(host, serverId);
    },
  };
};
