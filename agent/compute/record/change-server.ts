/** How background work reports to a server's record: only while the record is still one that the work was meant for. */
import type { Records } from './records.ts';
import type { Server } from './server.ts';

/** Resolves with the changed record, or with undefined if the server is gone or `applies` says no. */
export const changeServer = async (
  { servers }: Pick<Records, 'servers'>,
  { id, projectId }: Pick<Server, 'id' | 'projectId'>,
  applies: (server: Server) => boolean,
  next: (server: Server) => Server,
): Promise<Server | undefined> => {
  let isApplied = false;
  const after = await servers.change(projectId, id, (server) => {
    isApplied = server !== undefined && applies(server);
    return server && isApplied ? next(server) : server;
  });
  return isApplied ? after : undefined;
};

/** For the server's host: true while the server has not left it since `seen` was read. */
export const isStillHere =
  (seen: Server) =>
  ({ epoch, host }: Server): boolean =>
    epoch === seen.epoch && host === seen.host;

/** The same, and it is still to do what it was then. */
export const isSameTask =
  (seen: Server) =>
  (server: Server): boolean =>
    isStillHere(seen)(server) &&
    server.wanted === seen.wanted &&
    server.taskState === seen.taskState &&
    server.tasksEnded === seen.tasksEnded;
