/** What was done to a server, by whom, and how it ended. */
import { all, compute, keystone } from '../api.ts';
import { hasRole, type Named, session } from '../session.ts';
import { dateTime, nameIn, toMs, words } from '../ui/format.ts';
import type { Children } from '../ui/html.ts';
import { list } from '../ui/list.ts';
import { useLive } from '../ui/live.ts';
import { badge, mono } from '../ui/parts.ts';
import { type Server, serverPath } from './server.ts';

interface Entry {
  readonly action: string;
  readonly request_id: string;
  readonly user_id: string;
  readonly start_time: string;
  readonly message: string | null;
}

const load = async (server: Server) => {
  const { entries, users } = await all({
    entries: compute.get<Entry[]>(`${serverPath(server)}/os-instance-actions`, 'instanceActions'),
    // Only admins may look up other users.
    users: hasRole('admin') ? keystone.list<Named>('/users', 'users') : [session().user],
  });
  const userOf = (id: string): string =>
    users.some((user) => user.id === id) ? nameIn(users, id) : `User ${id.slice(0, 8)}`;
  return entries.map((entry, at) => ({ ...entry, user: userOf(entry.user_id), isNewest: at === 0 }));
};

type Row = Awaited<ReturnType<typeof load>>[number];

export const History = ({ server }: { readonly server: Server }): Children =>
  list<Row>({
    live: useLive(() => load(server)),
    noun: 'actions',
    keyOf: (entry) => entry.request_id,
    sort: '-Time',
    columns: [
      { title: 'Action', value: (entry) => words(entry.action) },
      {
        title: 'Result',
        cell: ({ message, isNewest }) => {
          if (message) return badge('Failed', 'bad');
          return isNewest && server['OS-EXT-STS:task_state']
            ? badge('In progress', 'busy')
            : badge('Done', 'good');
        },
      },
      { title: 'By', value: (entry) => entry.user },
      {
        title: 'Time',
        value: (entry) => toMs(entry.start_time),
        cell: (entry) => dateTime(entry.start_time),
      },
      { title: 'Request', value: (entry) => entry.request_id, cell: (entry) => mono(entry.request_id) },
    ],
    empty: { icon: 'clock', title: 'No history', text: 'Actions on this server appear here.' },
  });
