/** The state of a keeper's look at one server. */
import type { Server } from '../record/server.ts';

/** What is under way for one server. */
export interface Tending {
  /** Look once more when done. */
  again: boolean;
  /** The record that the step in work was planned for. */
  seen?: Promise<Server | undefined>;
  /** Ends a step that waits. */
  interrupt: AbortController;
  readonly done: Promise<void>;
  /** Resolves when it is done or hangs, so that the other servers get their looks. */
  readonly turn: PromiseWithResolvers<void>;
  end(): void;
}

export const newTending = (): Tending => {
  const [done, turn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const end = (): void => {
    done.resolve();
    turn.resolve();
  };
  return { again: false, interrupt: new AbortController(), done: done.promise, turn, end };
};
