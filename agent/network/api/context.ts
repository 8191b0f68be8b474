/** What the handlers of the Network API share. */
import type { Route } from '../../../proto/rest/route.ts';
import { type ApiAnswer, type ApiRequest, actorOf, isAdmin, principalOf } from '../../http/port.ts';
import type { Journal } from '../../journal/port.ts';
import type { Members } from '../../membership/port.ts';
import type { Caller } from '../port.ts';
import type { Store } from '../store/port.ts';

export interface ApiParts {
  readonly store: Store;
  readonly journal: Pick<Journal, 'append'>;
  readonly members: Pick<Members, 'get' | 'list'>;
}

export interface Call extends Omit<ApiParts, 'journal'> {
  readonly request: ApiRequest;
  readonly caller: Caller;
  /** The `:id` of the path. */
  readonly id: string;
  readonly body: unknown;
  /** Adds a finished change to the journal. */
  /** `name` lets the event name its target after that is deleted. */
  record(action: string, target: string, name?: string): void;
}

export type Serve = (route: Route, handler: (call: Call) => Promise<ApiAnswer>) => void;

export const callOf = ({ store, members, journal }: ApiParts, request: ApiRequest): Call => {
  const principal = principalOf(request);
  const actor = actorOf(principal);
  return {
    store,
    members,
    request,
    caller: { projectId: actor.projectId ?? '', isAdmin: isAdmin(principal) },
    id: request.params.id ?? '',
    body: request.body,
    record: (action, target, name) =>
      journal.append({
        requestId: request.requestId,
        actor,
        action,
        target,
        outcome: 'done',
        ...(name && { detail: { name } }),
      }),
  };
};
