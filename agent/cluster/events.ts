/** The journal as the operator API pages through it: an opaque cursor, and a long poll for what comes next. */
import { ShoalError } from '../../proto/error.ts';
import type { ApiRequest } from '../http/port.ts';
import { decodeCursor, encodeCursor } from '../journal/cursor.ts';
import type { Journal, JournalCursor, JournalRecord } from '../journal/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { eventPollMs, eventsDefault, eventsMax, eventsScannedMax, eventWaitSecondsMax } from './limits.ts';

export interface EventsOf {
  readonly journal: Journal;
  readonly runtime: Runtime;
}

const parseCursor = (text: string): JournalCursor => {
  const cursor = decodeCursor(text);
  if (cursor) return cursor;
  throw new ShoalError(
    'BAD_REQUEST',
    'Cannot read events after that cursor: give the "next" of an earlier answer',
  );
};

const wholeNumber = (query: URLSearchParams, name: string, fallback: number, max: number): number => {
  const text = query.get(name);
  if (text === null) return fallback;
  const value = Number(text);
  if (!/^\d+$/.test(text) || value > max)
    throw new ShoalError('BAD_REQUEST', `Cannot use ${name}=${text}: expected a whole number up to ${max}`);
  return value;
};

type Page = Awaited<ReturnType<Journal['read']>>;
type Filter = (record: JournalRecord) => boolean;

/** Reads backwards until it has `limit` wanted events, the journal ends, or it has passed over `eventsScannedMax`. */
const readBackwards = async (
  journal: Journal,
  limit: number,
  isWanted: Filter,
  before: JournalCursor | undefined,
): Promise<Page> => {
  let page = await journal.read({ limit, ...(before && { before }) });
  const { next } = page;
  let records = page.records.filter(isWanted);
  for (let scanned = limit; page.previous && records.length < limit && scanned < eventsScannedMax;) {
    page = await journal.read({ limit: limit - records.length, before: page.previous });
    // Each read has a cost of its own, however few events it returns.
    scanned += Math.max(page.records.length, eventsDefault);
    records = [...page.records.filter(isWanted), ...records];
  }
  return { ...page, records, next };
};

export const listEvents = async ({ journal, runtime }: EventsOf, { query, signal }: ApiRequest) => {
  const limit = wholeNumber(query, 'limit', eventsDefault, eventsMax);
  const waitMs = 1_000 * wholeNumber(query, 'waitSeconds', 0, eventWaitSecondsMax);
  const [after, before] = [query.get('after'), query.get('before')].map((text) =>
    text === null ? undefined : parseCursor(text),
  );
  if (after && before)
    throw new ShoalError('BAD_REQUEST', 'Cannot read events with both "after" and "before"');
  const excepted = new Set(query.get('except')?.split(','));
  const isWanted: Filter = ({ action }) => !excepted.has(action.replace(/\..*/, ''));
  const answer = ({ records, next, previous }: Page) => ({
    body: {
      events: records.filter(isWanted),
      next: encodeCursor(next),
      ...(previous && { previous: encodeCursor(previous) }),
    },
  });
  if (!after) return answer(await readBackwards(journal, limit, isWanted, before));
  const end = runtime.clock.monotonicMs() + waitMs;
  for (let cursor = after; ;) {
    const page = await journal.read({ limit, after: cursor });
    if (page.records.some(isWanted) || runtime.clock.monotonicMs() >= end) return answer(page);
    cursor = page.next;
    if (page.records.length < limit) await runtime.timers.sleep(eventPollMs, signal);
  }
};
