/** A console URL gives no more than its requester still has. The server's host asks on connecting, and while a session lasts. */
import { hasCode } from '../../../proto/error.ts';
import { computeRoutes } from '../../../proto/rest/compute.ts';
import { checkPolicy } from '../../http/policy.ts';
import { type Authenticate, isAdmin } from '../../http/port.ts';
import type { Records } from '../record/records.ts';
import type { Server } from '../record/server.ts';
import { type ConsoleRef, invalidToken, type Requester } from './tokens.ts';

export interface AccessParts {
  readonly records: Pick<Records, 'servers'>;
  /** Authenticates a token again, whether or not it has expired since. */
  readonly reauthenticate: Authenticate;
  domainOf(projectId: string): Promise<string | undefined>;
}

/** Changes when the server moves to another host or is rebuilt. */
const guestOf = ({ epoch, rebuiltAtMs = 0 }: Server): string => `${epoch}/${rebuiltAtMs}`;

export const requesterOf = async (
  parts: AccessParts,
  server: Server,
  authToken: string,
): Promise<Requester> => ({
  hadProject: (await parts.domainOf(server.projectId)) !== undefined,
  authToken,
  projectId: server.projectId,
  guest: guestOf(server),
});

const requireAccess = async (parts: AccessParts, serverId: string, requester: Requester): Promise<void> => {
  const { authToken, projectId, guest, hadProject } = requester;
  const principal = await parts.reauthenticate(authToken);
  checkPolicy(computeRoutes.createRemoteConsole, principal);
  const { scope } = principal;
  if (!isAdmin(principal) && (scope.kind !== 'project' || scope.id !== projectId)) throw invalidToken();
  // An admin's URL ends with the project too. For a server that a deleted project left, an admin can get a new one.
  if (hadProject && (await parts.domainOf(projectId)) === undefined) throw invalidToken();
  const server = await parts.records.servers.get(projectId, serverId);
  if (!server || server.wanted === 'deleted' || guestOf(server) !== guest) throw invalidToken();
};

/** Throws NOT_AUTHENTICATED if the access is gone, and another error if that cannot be known now. */
export const checkAccess = async (parts: AccessParts, { serverId, requester }: ConsoleRef): Promise<void> => {
  if (!requester) return;
  await requireAccess(parts, serverId, requester).catch((thrown: unknown) => {
    throw hasCode(thrown, 'NOT_AUTHENTICATED', 'FORBIDDEN') ? invalidToken() : thrown;
  });
};
