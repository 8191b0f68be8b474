/**
 * Which events go to the main log, where nothing pushes them out. Changes by admins and by the cluster always do. All
 * others have a daily budget for each user and action, so a flood of one action hides no other. What exceeds its budget
 * is counted, and the main log gets the count.
 */
import { dayMs } from '../../proto/units.ts';
import type { Clock } from '../runtime/ports.ts';
import { budgetsMax, dailyBytes, firstSummaryMs } from './limits.ts';
import type { Event, Fitted } from './writer.ts';

export interface Budget {
  /** False: it is counted for a summary. */
  admit(fitted: Fitted, isAdmin: boolean): boolean;
  /** Writes the summaries that are due, or all. */
  summarise(which: 'due' | 'all'): void;
}

interface Account {
  readonly isShared: boolean;
  bytes: number;
  waitMs: number;
  over: { readonly first: Event; readonly dueMs: number; last: Event; count: number } | undefined;
}

/** What applications do all day, also with an admin's credentials. Its budgets are apart from those of changes. */
const routine = /^(object\.(?!expire)|s3\.|event\.|access-log\.|token\.issue$)/;
const summaryTargetLengthMax = 256;

/** The cluster's own events name the project whose request has led to them. */
const projectOf = ({ actor, detail }: Event): unknown =>
  actor?.projectId ?? detail?.projectId ?? detail?.project;

const isOfCluster = (event: Event): boolean =>
  event.action === 'server.failover' || (!event.actor && !event.requestId && projectOf(event) === undefined);

const summaryOf = (
  { first, last, count }: NonNullable<Account['over']>,
  isShared: boolean,
): Omit<Event, 'atMs'> => ({
  requestId: null,
  actor: isShared ? null : first.actor,
  action: 'journal.summary',
  target: first.action,
  outcome: first.outcome,
  detail: {
    count,
    from: new Date(first.atMs).toISOString(),
    to: new Date(last.atMs).toISOString(),
    firstTarget: first.target.slice(0, summaryTargetLengthMax),
    lastTarget: last.target.slice(0, summaryTargetLengthMax),
  },
});

export const openBudget = (
  clock: Pick<Clock, 'monotonicMs'>,
  write: (summary: Omit<Event, 'atMs'>) => void,
): Budget => {
  const accounts = new Map<string, Account>();
  const spent = new Map<string, number>();
  let dayEndsMs = clock.monotonicMs() + dayMs;

  const summarise: Budget['summarise'] = (which) => {
    const nowMs = clock.monotonicMs();
    const isNewDay = nowMs >= dayEndsMs;
    for (const account of accounts.values()) {
      if (!account.over || (which === 'due' && !isNewDay && nowMs < account.over.dueMs)) continue;
      write(summaryOf(account.over, account.isShared));
      account.over = undefined;
      account.waitMs *= 4;
    }
    if (!isNewDay) return;
    accounts.clear();
    spent.clear();
    dayEndsMs = nowMs + dayMs;
  };

  const accountOf = (event: Event, isAdmin: boolean): Account => {
    const shared = `${event.action} ${event.outcome} ${isAdmin}`;
    const own = `${shared} ${projectOf(event)} ${event.actor?.userId}`;
    const isShared = accounts.size >= budgetsMax && !accounts.has(own);
    const key = isShared ? shared : own;
    const account = accounts.get(key) ?? { isShared, bytes: 0, waitMs: firstSummaryMs, over: undefined };
    accounts.set(key, account);
    return account;
  };

  return {
    summarise,
    admit({ event, bytes }, isAdmin) {
      const isRoutine = routine.test(event.action);
      if (!isRoutine && (isAdmin || isOfCluster(event))) return true;
      const account = accountOf(event, isAdmin);
      const host = `${isRoutine} ${isAdmin}`;
      const project = `${host} ${projectOf(event)}`;
      const after = (key: string): number => (spent.get(key) ?? 0) + bytes;
      const hasRoom = after(project) <= dailyBytes.project && after(host) <= dailyBytes.host;
      if (account.bytes + bytes <= (hasRoom ? dailyBytes.action : dailyBytes.assured)) {
        account.bytes += bytes;
        if (hasRoom) for (const key of [host, project]) spent.set(key, after(key));
        return true;
      }
      account.over ??= { first: event, last: event, count: 0, dueMs: clock.monotonicMs() + account.waitMs };
      account.over.last = event;
      account.over.count += 1;
      return false;
    },
  };
};
