/**
 * One bandwidth limit for all hosts. A register holds the time until which the link is booked. A host books the time that its
 * next bytes take, and waits for the end of it, so a host that dies wastes only what it had booked.
 */
import { secondMs } from '../../../proto/units.ts';
import { gate } from '../../chunk/pacing/gate.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Tables } from '../../table/port.ts';

/** The least that a host books, so that the register changes at most four times a second. */
const bookingMsMin = 250;
/** A booking further ahead came from a wrong clock, or from a much lower limit. */
const aheadMsMax = 3_600 * secondMs;

export type Pace = (bytesPerSecond: number | null, bytes: number, signal: AbortSignal) => Promise<void>;

export const openBandwidth = ({ clock, timers }: Runtime, tables: Tables) => {
  const bookings = tables.registers<{ readonly untilMs: number; readonly bytesPerSecond: number }>({
    name: 'backup-pace',
    wide: 6,
  });

  const paceOf = (targetId: string): Pace => {
    const turn = gate(1);
    let creditBytes = 0;
    const book = async (bytesPerSecond: number, bytes: number, signal: AbortSignal): Promise<void> => {
      const takesMs = Math.max(bookingMsMin, (bytes / bytesPerSecond) * secondMs);
      const nowMs = clock.wallMs();
      const booked = await bookings.change(targetId, 'booking', (last) => {
        const isValid = last?.bytesPerSecond === bytesPerSecond && last.untilMs < nowMs + aheadMsMax;
        // The time since the last booking counts, up to one booking's length: it was spent on sending.
        const startMs = Math.max(isValid ? last.untilMs : nowMs, nowMs - bookingMsMin);
        return { untilMs: startMs + takesMs, bytesPerSecond };
      });
      await timers.sleep(Math.max(0, (booked?.untilMs ?? 0) - clock.wallMs()), signal);
      creditBytes += (takesMs / secondMs) * bytesPerSecond;
    };
    return async (bytesPerSecond, bytes, signal) => {
      if (bytesPerSecond === null) return;
      await turn.run(async () => {
        if (creditBytes < bytes) await book(bytesPerSecond, bytes - creditBytes, signal);
        creditBytes -= bytes;
      }, signal);
    };
  };

  return {
    paceOf,
    forget: (targetId: string): Promise<unknown> => bookings.change(targetId, 'booking', () => undefined),
  };
};
