/** Servers as their users change them: every request is one change of the record, then a poke to its host. */

import { ShoalError } from '../../../proto/error.ts';
import type { SshForward } from '../../../proto/rest/compute/interface.ts';
import { isAdmin, type Principal } from '../../http/port.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import type { HostCalls } from '../host/host-calls.ts';
import { metadataItemsMax, serversPerProjectMax, walkPageRows } from '../limits.ts';
import { findServer, indexPartitions, type Server } from '../records.ts';
import { hostStatusOf, requireHost } from './host-status.ts';
import { type PurgeParts, purgeServer } from './purge-server.ts';
import { isUuid } from './server-request.ts';
import { applyDelete, applyRequest, type RequestName, requests } from './server-state.ts';

export type Metadata = Readonly<Record<string, string>>;

export interface Servers {
  /** Throws NOT_FOUND, also for what the caller may not see. */
  show(principal: Principal, id: string): Promise<Server>;
  /** In no order. */
  listProject(projectId: string): Promise<readonly Server[]>;
  listAll(): Promise<readonly Server[]>;
  listHost(hostId: string): Promise<readonly Server[]>;
  /** Throws NOT_FOUND, CONFLICT. */
  request(principal: Principal, id: string, name: RequestName): Promise<Server>;
  update(principal: Principal, id: string, change: (server: Server) => Server): Promise<Server>;
  /** Throws FORBIDDEN when it would have too many items. */
  setMetadata(principal: Principal, id: string, next: (metadata: Metadata) => Metadata): Promise<Metadata>;
  delete(principal: Principal, id: string): Promise<Server>;
  /** Null unless it runs with user-mode networking. */
  sshForward(principal: Principal, id: string): Promise<SshForward | null>;
  /** The newest bytes of its console. */
  console(principal: Principal, id: string): Promise<string>;
}

export const projectOf = ({ scope }: Principal): string => {
  if (scope.kind === 'project') return scope.id;
  throw new ShoalError('FORBIDDEN', 'Cannot do this without a token that is scoped to a project');
};

const missing = (id: string): ShoalError => new ShoalError('NOT_FOUND', `Instance ${id} could not be found.`);

export const openServers = (
  parts: PurgeParts & {
    readonly runtime: Runtime;
    readonly members: Members;
    readonly hosts: HostCalls;
  },
): Servers => {
  const { records, members, hosts } = parts;
  const nowMs = (): number => parts.runtime.clock.wallMs();

  const show = async (principal: Principal, id: string): Promise<Server> => {
    if (!isUuid(id)) throw missing(id);
    const own = await records.servers.get(projectOf(principal), id);
    if (own) return own;
    const other = isAdmin(principal) ? await findServer(records, id) : undefined;
    if (!other) throw missing(id);
    return other;
  };

  const update: Servers['update'] = async (principal, id, next) => {
    const { projectId } = await show(principal, id);
    const after = await records.servers.change(projectId, id, (server) => {
      if (!server) throw missing(id);
      const changed = next(server);
      return changed === server ? server : { ...changed, updatedAtMs: nowMs() };
    });
    if (!after) throw missing(id);
    return after;
  };

  const readAll = async (projectId: string): Promise<Server[]> => {
    const found: Server[] = [];
    for await (const { row } of walkRows(records.servers, projectId, { limit: walkPageRows })) {
      found.push(row);
      // Creation may pass its bound by what is under way at once; the walk ends all the same.
      if (found.length === 2 * serversPerProjectMax) break;
    }
    return found;
  };

  return {
    show,
    update,
    listProject: readAll,
    async listAll() {
      const projects = new Set<string>();
      for (const partition of indexPartitions) {
        for await (const { row } of walkRows(records.index, partition, { limit: walkPageRows }))
          projects.add(row.projectId);
      }
      const lists: Server[] = [];
      for (const project of projects) lists.push(...(await readAll(project)));
      return lists;
    },
    async listHost(hostId) {
      const found: Server[] = [];
      for await (const { sortKey, row } of walkRows(records.byHost, hostId, { limit: walkPageRows })) {
        const server = await records.servers.get(row.projectId, sortKey);
        if (server?.host === hostId) found.push(server);
      }
      return found;
    },
    async request(principal, id, name) {
      const after = await update(principal, id, (server) => {
        if (server.host !== null) requireHost(members, server, `'${requests[name].name}'`);
        return applyRequest(server, name, nowMs());
      });
      if (after.host !== null) hosts.poke(after.host, id);
      return after;
    },
    async setMetadata(principal, id, next) {
      const server = await update(principal, id, (current) => {
        const metadata = next(current.metadata);
        if (Object.keys(metadata).length > metadataItemsMax)
          throw new ShoalError('FORBIDDEN', `Maximum number of metadata items exceeds ${metadataItemsMax}`);
        return { ...current, metadata };
      });
      return server.metadata;
    },
    async delete(principal, id) {
      const server = await update(principal, id, (current) => applyDelete(current, nowMs()));
      if (server.host !== null && hostStatusOf(members, server) === 'up') hosts.poke(server.host, id);
      // A host that is down destroys the machine when it returns and finds no record.
      else await purgeServer(parts, server);
      return server;
    },
    async sshForward(principal, id) {
      const host = requireHost(members, await show(principal, id), 'connect to');
      const port = await hosts.sshPort(host, id);
      const apiUrl = members.get(host)?.card?.apiUrl;
      return port === null || !apiUrl ? null : { host: new URL(apiUrl).hostname, port };
    },
    async console(principal, id) {
      const host = requireHost(members, await show(principal, id), 'read the console of');
      return Buffer.from(await hosts.console(host, id)).toString('utf8');
    },
  };
};
