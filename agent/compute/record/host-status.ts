/** What the state of a server's host means for the server. Only that host updates the record, so it can be stale. */
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { isRemote } from '../../hypervisor/kinds.ts';
import type { Members } from '../../membership/port.ts';
import { failsOver, needsLease } from './disks.ts';
import type { Server } from './server.ts';
import { failed, vmStateOf } from './server-state.ts';

type Hosts = Pick<Members, 'get'>;

export type HostStatus = 'none' | 'up' | 'down' | 'removed';

export const hostStatusOf = (members: Hosts, { host }: Pick<Server, 'host'>): HostStatus => {
  if (host === null) return 'none';
  const member = members.get(host as HostId);
  if (!member) return 'removed';
  return member.state === 'dead' || member.state === 'left' ? 'down' : 'up';
};

export const isOnSickHost = (members: Hosts, { host }: Pick<Server, 'host'>): boolean =>
  members.get(host as HostId)?.fitness?.isUnfit === true;

/** Its host's agent has started without QEMU, so nothing looks at its guest. */
const isUntended = (members: Hosts, { host, driver }: Server): boolean => {
  const vitals = members.get(host as HostId)?.vitals;
  return !driver && Boolean(vitals?.computeRefusal) && vitals?.memoryTotalMiB === 0;
};

/** A host that only fails to start servers gives away those that it has failed, unless that would lose their disks. */
export const mayLeaveLiveHost = (members: Hosts, server: Server): boolean =>
  isOnSickHost(members, server) ||
  (server.vmState === 'error' &&
    needsLease(server) &&
    !server.driver &&
    Boolean(members.get(server.host as HostId)?.vitals?.computeRefusal));

/** The server as clients see it. Never stored: the record is right again as soon as the host returns. */
export const asObserved = (
  members: Hosts,
  server: Server,
  hold?: { isOff(projectId: string): boolean },
): Server => {
  const status = hostStatusOf(members, server);
  const { move } = server;
  if (move?.kind === 'evacuation' && move.phase === 'preparing')
    return move.problem ? failed(server, move.problem, server.updatedAtMs) : server;
  if (status === 'removed')
    return failed(server, 'The host of this server was removed from the cluster.', server.updatedAtMs);
  if (status === 'down') return { ...server, vmState: 'unknown', taskState: null };
  const vmState = vmStateOf(server);
  const isOff =
    (vmState === 'active' || vmState === 'paused') &&
    hold?.isOff(server.projectId) &&
    !isRemote(server.driver);
  if (isOff) return { ...server, vmState: 'stopped' };
  // Its guest may have lost its disk, or be frozen for the sake of others, and nothing starts it elsewhere.
  const mayBeStuck = isOnSickHost(members, server) && !failsOver(server);
  const isInDoubt = vmState === 'active' && !server.taskState && (mayBeStuck || isUntended(members, server));
  return { ...server, vmState: isInDoubt ? 'unknown' : vmState };
};

/** For reading from the machine. Returns the server's host, or throws CONFLICT if there is none that could act. `action` follows "Cannot". */
export const requireHost = (members: Hosts, server: Server, action: string): HostId => {
  const status = hostStatusOf(members, server);
  if (status === 'up') return server.host as HostId;
  if (status === 'none') throw new ShoalError('CONFLICT', `Instance ${server.id} is not ready`);
  const reason = status === 'down' ? 'its host is down' : 'its host was removed from the cluster';
  throw new ShoalError('CONFLICT', `Cannot ${action} instance ${server.id}: ${reason}`);
};
