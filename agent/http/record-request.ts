/** Writes what an API request did to the journal, in the name of its caller. */

import type { Journal, JournalEvent } from '../journal/port.ts';
import { type ApiRequest, actorOf, principalOf } from './port.ts';

export const recordRequest = (
  journal: Pick<Journal, 'append'>,
  request: ApiRequest,
  {
    detail,
    ...event
  }: Pick<JournalEvent, 'action' | 'target' | 'outcome'> & {
    readonly detail?: JournalEvent['detail'];
  },
): void =>
  journal.append({
    requestId: request.requestId,
    actor: actorOf(principalOf(request)),
    ...event,
    ...(detail && { detail }),
  });
