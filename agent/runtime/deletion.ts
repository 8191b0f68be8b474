/**
 * What code that deletes by time or by absence calls: for the time that it may act on, and to leave its event.
 * `membership/clock/` works that time out. A clock that belongs to no cluster agrees with itself.
 */
import type { Clock, Runtime } from './ports.ts';

type WallClock = Pick<Clock, 'wallMs' | 'agreement'>;

/** The time that a majority of hosts have reached. Undefined while deletion is held: try again later. */
export const agreedMs = (clock: WallClock): number | undefined =>
  clock.agreement ? clock.agreement.agreedMs() : clock.wallMs();

/** May what ends at this time be deleted? False while deletion is held. */
export const hasPassed = (clock: WallClock, atMs: number): boolean => atMs <= (agreedMs(clock) ?? Number.NaN);

/** The earliest that it can be, also during a hold. For hiding what has expired. */
export const earliestMs = (clock: WallClock): number => clock.agreement?.earliestMs() ?? clock.wallMs();

/** The latest that it can be, also during a hold. For stamping what will expire, so that it cannot expire early. */
export const latestMs = (clock: WallClock): number => clock.agreement?.latestMs() ?? clock.wallMs();

/** The agreed time, which during a hold runs on as if no clock had jumped. For recognising stamps of wrong clocks. */
export const steadyMs = (clock: WallClock): number => clock.agreement?.steadyMs() ?? clock.wallMs();

/** Leaves an event, for example `object.expire`. Many of one action within a minute become one event. */
export const noteDeleted = (
  runtime: Pick<Runtime, 'onDeleted'>,
  action: string,
  target: string,
  count: number = 1,
): void => {
  if (count > 0) runtime.onDeleted?.(action, target, count);
};
