/** A server's instance actions, and how each has ended. */
import { compute } from '../api.ts';
import { words } from '../ui/format.ts';
import { type Server, serverPath } from './server.ts';

interface Entry {
  readonly action: string;
  readonly request_id: string;
  /** Null if the cluster acted by itself. */
  readonly user_id: string | null;
  readonly start_time: string;
  readonly message: string | null;
}

interface Event {
  readonly result: 'Success' | 'Error' | null;
  readonly details?: string | null;
}

export type Outcome = Entry & Event;

/** Only the newest can be under way. A list does not tell, so each costs a request until it has ended. */
const followedMax = 5;
const reasonsMax = 20;

const ended = new Map<string, Event>();

const eventOf = async (path: string): Promise<Event | undefined> => {
  const event = ended.get(path) ?? (await compute.get<{ events: Event[] }>(path, 'instanceAction')).events[0];
  if (event?.result) ended.set(path, event);
  return event;
};

/** The newest first. */
export const listHistory = async (server: Pick<Server, 'id'>, limit?: number): Promise<Outcome[]> => {
  const path = `${serverPath(server)}/os-instance-actions`;
  const entries = await compute.get<Entry[]>(path, 'instanceActions', limit ? { limit: `${limit}` } : {});
  const failed = entries.filter(({ message }) => message).slice(0, reasonsMax);
  return Promise.all(
    entries.map(async (entry, at) => ({
      ...entry,
      result: entry.message ? ('Error' as const) : ('Success' as const),
      ...((at < followedMax || failed.includes(entry)) && (await eventOf(`${path}/${entry.request_id}`))),
    })),
  );
};

export const actionText = ({ action, user_id }: Entry): string =>
  action === 'evacuate' && user_id === null ? 'Failover' : words(action);
