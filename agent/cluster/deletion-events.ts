/** Turns `noteDeleted` into events. The first of an action is written at once, and those that follow as one a minute. */
import { minuteMs } from '../../proto/units.ts';
import type { Journal } from '../journal/port.ts';
import type { Timers } from '../runtime/ports.ts';

/** Keeps an event small, however much was deleted. */
const targetsMax = 20;

interface Summary {
  count: number;
  readonly targets: Set<string>;
  cancel?: () => void;
}

export interface DeletionEvents {
  note(action: string, target: string, count: number): void;
  /** Writes what was noted before the journal opened. */
  start(journal: Pick<Journal, 'append'>): void;
  /** Writes what still waits. */
  stop(): void;
}

export const deletionEvents = (timers: Timers): DeletionEvents => {
  const summaries = new Map<string, Summary>();
  let journal: Pick<Journal, 'append'> | undefined;

  const flush = (action: string): void => {
    const summary = summaries.get(action);
    if (!journal || !summary) return;
    summary.cancel?.();
    summaries.delete(action);
    const [first, ...more] = summary.targets;
    if (first === undefined) return;
    journal.append({
      requestId: null,
      actor: null,
      action,
      target: first,
      outcome: 'done',
      detail: { count: summary.count, ...(more.length > 0 && { targets: [first, ...more] }) },
    });
    summaries.set(action, {
      count: 0,
      targets: new Set(),
      cancel: timers.after(minuteMs, () => flush(action)),
    });
  };

  return {
    note(action, target, count) {
      const summary: Summary = summaries.get(action) ?? { count: 0, targets: new Set() };
      summaries.set(action, summary);
      summary.count += count;
      if (summary.targets.size < targetsMax) summary.targets.add(target);
      if (!summary.cancel) flush(action);
    },
    start(opened) {
      journal = opened;
      [...summaries.keys()].forEach(flush);
    },
    stop() {
      [...summaries.keys()].forEach(flush);
      for (const { cancel } of summaries.values()) cancel?.();
      journal = undefined;
    },
  };
};
