/** Decides when the changes that nobody was told of become one alert. No I/O. */
import { createHash } from 'node:crypto';
import type { Alert, Change, Entry, Ledger } from '../../../proto/message/alerts.ts';
import { rewritten } from './ledger.ts';
import { burstAlertsMax, burstWindowMs, changesListedMax, stormGapMs } from './limits.ts';

/** Events wait for others of their kind, but a steady stream of them waits no longer than this many delays. */
const gatherDelaysMax = 3;

const untoldIn = ({ entries }: Ledger): Entry[] => entries.filter(({ isTold }) => !isTold);

const hasBadNews = (changes: readonly Change[]): boolean => changes.some(({ state }) => state !== 'resolved');

/** The time until the next alert is due: 0 now, infinite if there is nothing to tell. */
export const alertDueInMs = (ledger: Ledger, delayMs: number, nowMs: number): number => {
  const untold = untoldIn(ledger).map(({ change }) => change);
  if (untold.length === 0) return Number.POSITIVE_INFINITY;
  if (untold.some(({ code }) => code === 'QUORUM_LOST')) return 0;
  // A time that lies far ahead comes from a wrong clock, and must not hold anything back.
  const ageOf = ({ atMs }: { atMs: number }): number => Math.abs(nowMs - atMs);
  // The recoveries from one outage must not use up the allowance for the next failure.
  const counted = ledger.queue.filter(({ alert }) => hasBadNews(alert.changes) || !hasBadNews(untold));
  const recent = counted.map(({ alert }) => ageOf(alert)).filter((ageMs) => ageMs < burstWindowMs);
  const stormMs = recent.length >= burstAlertsMax ? stormGapMs - Math.min(...recent) : 0;
  const ages = untold.map(ageOf);
  const gatherMs = untold.every(({ state }) => state === 'event')
    ? Math.min(delayMs - Math.min(...ages), gatherDelaysMax * delayMs - Math.max(...ages))
    : 0;
  return Math.max(0, stormMs, gatherMs);
};

const rankOf = ({ state, severity }: Change): number =>
  (state === 'resolved' ? 4 : 0) + (severity === 'critical' ? 0 : 2) + Number(state === 'event');

/** What to merge into the ledger so that all untold changes are queued as one alert. */
export const planAlert = (
  ledger: Ledger,
  view: Pick<Alert, 'seenBy' | 'status' | 'hosts'>,
  owedTo: string[],
  nowMs: number,
): Partial<Ledger> => {
  const untold = untoldIn(ledger);
  const changes = untold.map(({ change }) => change).sort((a, b) => rankOf(a) - rankOf(b));
  const groups = Map.groupBy(changes.slice(changesListedMax), ({ code, state }) => `${code} ${state}`);
  const alert: Alert = {
    id: createHash('sha256').update(JSON.stringify(untold)).digest('hex').slice(0, 32),
    // The queue is sent in the order of this time.
    atMs: Math.max(nowMs, Math.min((ledger.queue.at(-1)?.alert.atMs ?? 0) + 1, nowMs + stormGapMs)),
    ...view,
    changes: changes.slice(0, changesListedMax),
    omitted: [...groups.values()].flatMap(([first, ...rest]) =>
      first ? { code: first.code, state: first.state, count: 1 + rest.length } : [],
    ),
  };
  return {
    entries: untold.map((entry) => rewritten(entry, { isTold: true }, nowMs)),
    queue: [{ alert, owedTo }],
  };
};
