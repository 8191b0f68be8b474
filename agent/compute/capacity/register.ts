/** Makes a server known as this host's, before its record says so. */
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { deviceNamesOf, subtractDevices } from '../record/passed-devices.ts';
import type { Records } from '../record/records.ts';
import type { Server } from '../record/server.ts';
import type { Claims, Room } from './claims.ts';

export interface RegisterParts {
  readonly runtime: Runtime;
  readonly records: Records;
  readonly members: Members;
  readonly claims: Claims;
  /** What this host may give away. */
  readonly capacity: (driver: Room['driver']) => Room;
}

/** Claims the room, and adds the row by which failover finds the server. Idempotent. Throws NO_CAPACITY. */
export const register = async (
  parts: RegisterParts,
  { id, projectId, host, flavor }: Server,
  room: Room,
): Promise<void> => {
  const claim = { serverId: id, projectId, ...room, atMs: parts.runtime.clock.wallMs() };
  const capacity = parts.capacity(room.driver);
  // A resize on one host needs a claim on the old flavor's devices, so grant it even if the host lacks them.
  const held = host === parts.members.self ? parts.claims.get(id) : undefined;
  const unclaimed = held ? subtractDevices(deviceNamesOf(flavor), held.devices) : [];
  const devices = unclaimed.length > 0 && unclaimed.concat(parts.claims.total(room.driver).devices ?? []);
  await parts.claims.take(claim, devices ? { ...capacity, devices } : capacity);
  await parts.records.byHost.put(parts.members.self, id, { projectId });
};
