/**
 * Empties the queues of events. Any host may; one does, as long as it holds the queue:
 *
 *   event written here, or a look every `eventsLookMs`
 *        v
 *   take the queue ── other's? look again in a moment
 *        v
 *   oldest page ── per object one after the other, `webhooksInFlightMax` objects at once ── taken: row away
 *        │ empty: let go                                    │ failed: let go, wait, twice as long each time
 *
 * A host that dies holds its queue for `eventHoldMs`; then whoever looks first goes on with the same rows. Between a
 * delivery and its row's end a death means that it is delivered again: at least once. Clocks that differ let two hosts hold
 * a queue, with the same effect.
 */

import { hasCode } from '../../../proto/error.ts';
import { newUuid } from '../../../proto/ids.ts';
import { nextStamp } from '../../../proto/stamp.ts';
import { hourMs } from '../../../proto/units.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { StandingOf } from '../../identity/project-standing.ts';
import type { Journal } from '../../journal/port.ts';
import { sendEvent, type Webhook } from '../../outbound/webhook.ts';
import { hasPassed } from '../../runtime/deletion.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { retry } from '../../runtime/retry.ts';
import { stampLastsMs } from '../../table/limits.ts';
import type { Entry } from '../../table/port.ts';
import { walkRows } from '../../table/rows/walk-rows.ts';
import {
  eventHoldMs,
  eventLifeMs,
  eventPageRows,
  eventQueueUnusedMs,
  eventRetryMsMax,
  eventRetryMsMin,
  eventTurnMs,
  listingPageRows,
  webhooksInFlightMax,
} from '../limits.ts';
import { type EventRow, eventQueueGroup, eventText, hookOfQueue } from '../model/event-row.ts';
import type { Records } from '../records.ts';
import { dropQueue } from './event-queues.ts';

interface DeliveryParts {
  readonly runtime: Runtime;
  readonly records: Pick<Records, 'events' | 'eventQueues'>;
  readonly journal: Pick<Journal, 'append'>;
  readonly standingOf: StandingOf;
}

/** The receiver's trouble: the queue rests. */
class NotTaken extends Error {
  /** What the receiver has asked for. */
  readonly pauseMs: number;
  constructor(why: string, pauseMs = 0) {
    super(why);
    this.pauseMs = pauseMs;
  }
}

const pauseOf = (thrown: unknown): number => (thrown instanceof NotTaken ? thrown.pauseMs : 0);

/** A hold that ends over an hour ahead was taken under a wrong clock. */
const isInForce = (untilMs: number, nowMs: number): boolean => nowMs < untilMs && untilMs < nowMs + hourMs;

export const openDelivery = (
  { runtime, records: { events, eventQueues }, journal, standingOf }: DeliveryParts,
  { webhooks, region }: { readonly webhooks: () => readonly Webhook[]; readonly region: string },
) => {
  const { clock, timers, chance } = runtime;
  const log = runtime.log.with({ part: 'object-events' });
  const hookNamed = (name: string): Webhook | undefined => webhooks().findLast((hook) => hook.name === name);
  const holder = newUuid();
  const woken = new Set<string>();
  const stopping = new AbortController();
  const { signal } = stopping;
  const working = new Map<string, Promise<void>>();

  const hold = async (queue: string): Promise<'mine' | 'anothers' | 'gone'> => {
    const nowMs = clock.wallMs();
    const row = await eventQueues.change(eventQueueGroup, queue, (old) => {
      if (!old) return undefined;
      const isFree = old.holder === undefined || old.holder === holder || !isInForce(old.untilMs ?? 0, nowMs);
      return isFree ? { ...old, holder, untilMs: nowMs + eventHoldMs } : old;
    });
    if (!row) return 'gone';
    return row.holder === holder ? 'mine' : 'anothers';
  };

  /** During a pause that the receiver has asked for, the queue stays held, so that other hosts keep it too. */
  const letGo = async (queue: string, pauseMs: number): Promise<void> => {
    await eventQueues
      .change(eventQueueGroup, queue, (old) => {
        if (old?.holder !== holder) return old;
        if (pauseMs > 0) return { ...old, untilMs: clock.wallMs() + pauseMs };
        const { holder: _mine, untilMs: _until, ...row } = old;
        return row;
      })
      .catch((thrown) => log.debug('a queue is held until its time is over', { error: String(thrown) }));
  };

  const giveUp = (queue: string, { project, bucket, key, name }: EventRow, why: string): void => {
    const detail = { queue, event: name ?? 'TestEvent', key, why };
    log.warn('event dropped', detail);
    journal.append({
      ...{ requestId: null, actor: null, action: 'event.drop', outcome: 'failed', detail },
      target: `${project}/${bucket}`,
    });
  };

  /** Throws NotTaken. */
  const deliver = async (queue: string, hook: Webhook, { sortKey, row }: Entry<EventRow>): Promise<void> => {
    if (hasPassed(clock, row.atMs + eventLifeMs)) giveUp(queue, row, 'it is too old');
    else if ((await standingOf(row.project)) !== 'deleted') {
      const answer = await sendEvent(hook, eventText(row, region), signal);
      if (answer.kind === 'failed') throw new NotTaken(answer.why, answer.pauseMs);
      if (answer.kind === 'refused') giveUp(queue, row, answer.why);
    }
    const ageMs = clock.wallMs() - row.stamp.wallMs;
    if (Math.abs(ageMs) < stampLastsMs)
      await events.putAt(queue, sortKey, undefined, nextStamp(row.stamp.host, 0, row.stamp));
    else await events.delete(queue, sortKey);
  };

  /** Throws NotTaken, and what tables throw. False: another host is at it. */
  const drain = async (queue: string): Promise<boolean> => {
    const hook = hookNamed(hookOfQueue(queue));
    if (!hook) return true;
    const found = await hold(queue);
    if (found !== 'mine') return found === 'gone';
    let pauseMs = 0;
    try {
      for (let heldAtMs = clock.monotonicMs(); !signal.aborted;) {
        const { entries } = await events.range(queue, { limit: eventPageRows });
        if (entries.length === 0) return true;
        const isHeld = (): boolean => clock.monotonicMs() - heldAtMs < eventHoldMs / 3;
        await mapLimit(
          Map.groupBy(entries, ({ row }) => row.key).values(),
          webhooksInFlightMax,
          async (changes) => {
            for (const change of changes) if (isHeld()) await deliver(queue, hook, change);
          },
          signal,
        );
        if (isHeld()) continue;
        if ((await hold(queue)) !== 'mine') return false;
        heldAtMs = clock.monotonicMs();
      }
      return true;
    } catch (thrown) {
      pauseMs = pauseOf(thrown);
      throw thrown;
    } finally {
      await letGo(queue, pauseMs);
    }
  };

  const drainPersistently = (queue: string): Promise<boolean> =>
    retry(
      runtime,
      {
        signal,
        shouldRetry: () => true,
        pauseMs(failures, thrown) {
          const spanMs = Math.min(eventRetryMsMax, eventRetryMsMin * 2 ** failures);
          return Math.max(pauseOf(thrown), (spanMs * (1 + chance.random())) / 2);
        },
        onRetry(thrown, failures) {
          const isExpected = thrown instanceof NotTaken || hasCode(thrown, 'QUORUM_MISSED', 'CONTENDED');
          const detail = { queue, failures, error: String(thrown) };
          log[isExpected ? 'warn' : 'error']('events not delivered, trying again', detail);
        },
      },
      () => {
        woken.delete(queue);
        return drain(queue);
      },
    );

  /** Rejects only when delivery stops. */
  const work = async (queue: string): Promise<void> => {
    while (woken.has(queue))
      while (!(await drainPersistently(queue))) await timers.sleep(eventTurnMs, signal);
    working.delete(queue);
  };

  const wake = (queue: string): void => {
    if (webhooks().length === 0) return;
    woken.add(queue);
    if (!working.has(queue))
      working.set(
        queue,
        work(queue).catch(() => {}),
      );
  };

  return {
    wake,
    hasHook: (name: string): boolean => hookNamed(name) !== undefined,

    /** All queues: what other hosts left, and those that nobody needs any more. */
    async look(): Promise<void> {
      if (webhooks().length === 0) return;
      for await (const { sortKey, row } of walkRows(eventQueues, eventQueueGroup, {
        limit: listingPageRows,
      })) {
        signal.throwIfAborted();
        const nowMs = clock.wallMs();
        if (row.holder !== undefined && isInForce(row.untilMs ?? 0, nowMs)) continue;
        const { rows } = await events.tally(sortKey);
        if (rows > 0) wake(sortKey);
        else if (row.unusedSinceMs !== undefined && hasPassed(clock, row.unusedSinceMs + eventQueueUnusedMs))
          await dropQueue(eventQueues, sortKey, row);
      }
    },

    async stop(): Promise<void> {
      stopping.abort();
      await Promise.all(working.values());
    },
  };
};

export type Delivery = ReturnType<typeof openDelivery>;
