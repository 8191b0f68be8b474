/**
 * Node accepts one connection in each turn of the event loop, and many requests in progress make the turns long. Behind one
 * project's thousand new connections, another's would wait a thousand such turns, where no share protects it. So while
 * connections queue up, new requests wait a little: the turns get short, and the queue empties.
 */
import { turn } from '../base/turn.ts';
import type { Timers } from '../runtime/ports.ts';
import { acceptFirstMs, queueingTurns } from './limits.ts';

export interface AcceptFirst {
  /** Call it for each new connection. */
  accepted(): void;
  /** Begins requests in the order in which they came. */
  begin(request: () => void): void;
}

export const acceptFirst = (timers: Timers): AcceptFirst => {
  const waiting: (() => void)[] = [];
  let cancelTimer: (() => void) | undefined;
  let hasAccepted = false;
  /** Turns in a row that accepted a connection. */
  let streak = 0;

  const release = (): void => {
    cancelTimer?.();
    for (const request of waiting.splice(0)) turn.requests(request);
  };
  const endTurn = (): void => {
    streak = hasAccepted ? streak + 1 : 0;
    hasAccepted = false;
    if (streak > 0) setImmediate(endTurn);
    else release();
  };

  return {
    accepted() {
      if (streak === 0 && !hasAccepted) setImmediate(endTurn);
      hasAccepted = true;
    },
    begin(request) {
      if (streak < queueingTurns) turn.requests(request);
      else if (waiting.push(request) === 1) cancelTimer = timers.after(acceptFirstMs, release);
    },
  };
};
