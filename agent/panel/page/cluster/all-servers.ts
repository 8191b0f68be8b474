/** The servers of all projects. */
import { listProjects } from '../identity/directory.ts';
import { listServers, type Server } from '../servers/server.ts';
import { hostColumn, noServers, serverList } from '../servers/server-list.ts';
import type { Children } from '../ui/html.ts';
import { useLive } from '../ui/live.ts';
import { page } from '../ui/page.ts';
import { link } from '../ui/parts.ts';
import type { Column } from '../ui/table.ts';
import { hostTabs } from './host.ts';

export const useProjectColumn = (): Column<Server> => {
  const names = new Map(useLive(listProjects, { periodMs: 30_000 }).value?.map(({ id, name }) => [id, name]));
  const value = ({ tenant_id }: Server): string => names.get(tenant_id) ?? tenant_id.slice(0, 8);
  return { title: 'Project', value, cell: (server) => link(value(server), 'projects', server.tenant_id) };
};

export const AllServersPage = (): Children =>
  page(
    { title: 'Hosts', tabs: hostTabs },
    serverList({ live: useLive(() => listServers({ all_tenants: true })), empty: noServers }, [
      useProjectColumn(),
      hostColumn,
    ]),
  );
