/**
 * The ledger holds what has been reported and what has yet to be delivered. Every host has a copy. Copies merge in any
 * order to the same result, so they need no quorum.
 */
import type { Entry, Ledger, Queued } from '../../../proto/message/alerts.ts';
import { alertsMax, entriesMax, keepMs } from './limits.ts';

export const emptyLedger: Ledger = { version: 1, entries: [], queue: [] };

const byText = (a: string, b: string): number => Number(a > b) - Number(a < b);

const newerEntry = (a: Entry, b: Entry): Entry =>
  (a.stamp - b.stamp || byText(JSON.stringify(a), JSON.stringify(b))) >= 0 ? a : b;

const lessOwed = (a: Queued, b: Queued): Queued => ({
  alert: a.alert,
  owedTo: a.owedTo.filter((name) => b.owedTo.includes(name)),
});

const unite = <T>(items: readonly T[], keyOf: (item: T) => string, merge: (a: T, b: T) => T): T[] => {
  const byKey = new Map<string, T>();
  for (const item of items) {
    const held = byKey.get(keyOf(item));
    byKey.set(keyOf(item), held ? merge(held, item) : item);
  }
  return [...byKey.values()];
};

const isFiring = ({ change }: Entry): number => Number(change.state === 'firing');

/** Drops what has expired, and the oldest of what is too much. Problems that last are dropped last. */
export const mergeLedgers = (held: Ledger, news: Partial<Ledger>, nowMs: number): Ledger => ({
  version: 1,
  entries: unite([...held.entries, ...(news.entries ?? [])], ({ key }) => key, newerEntry)
    .filter(({ stamp }) => stamp > nowMs - keepMs)
    .sort((a, b) => isFiring(b) - isFiring(a) || b.stamp - a.stamp || byText(a.key, b.key))
    .slice(0, entriesMax),
  queue: unite([...held.queue, ...(news.queue ?? [])], ({ alert }) => alert.id, lessOwed)
    .filter(({ alert }) => alert.atMs > nowMs - keepMs)
    .sort((a, b) => a.alert.atMs - b.alert.atMs || byText(a.alert.id, b.alert.id))
    .slice(-alertsMax),
});

/** The entry with changed fields, stamped so that it replaces the old one everywhere. */
export const rewritten = (entry: Entry, fields: Partial<Entry>, nowMs: number): Entry => ({
  ...entry,
  ...fields,
  stamp: Math.max(nowMs, entry.stamp + 1),
});
