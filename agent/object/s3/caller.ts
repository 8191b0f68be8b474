/** What policies and access lists ask of a request, and who it is to whoever hears of its change. */
import type { Caller } from '../access/access-list.ts';
import { type Facts, factsOf } from '../bucket-policy/facts.ts';
import { askerOf } from '../model/asker.ts';
import type { S3Ask } from './ask.ts';

export const callerOf = ({
  principal,
  limits,
  headers,
  query,
  remoteAddress,
  isSecure,
  requestId,
  trail,
}: Pick<
  S3Ask,
  'principal' | 'limits' | 'headers' | 'query' | 'remoteAddress' | 'isSecure' | 'requestId' | 'trail'
>): Caller => ({
  principal,
  limits,
  asker: askerOf({ principal, remoteAddress, requestId }),
  referrer: headers.referer,
  judged: {},
  usedList: () => {
    trail.isByList = true;
  },
  facts: (project, nowMs) =>
    factsOf({
      ...{ principal, project, headers, query, remoteAddress, nowMs },
      isSecure,
    }),
});

/** The same caller, of whose request more is known. */
export const knowing = (caller: Caller, more: Iterable<readonly [string, readonly string[]]>): Caller => ({
  ...caller,
  facts: (...of): Facts => new Map([...(caller.facts?.(...of) ?? []), ...more]),
});
