/**
 * How long a live migration may pause its guest. QEMU completes once the memory that is left can be sent in that time,
 * so a busy guest needs more of it. The steps and their timing are Nova's defaults.
 */
import { GiB, MiB, secondMs } from '../../../proto/units.ts';
import type { Machine } from './machine.ts';

export const firstDowntimeMs = 50;
const lastDowntimeMs = 500;
const steps = 10;
const stepMsPerGiB = 75 * secondMs;
const memoryGiBMin = 2;

/**
 * A step is also due each time that the size of the memory has been sent again. On a fast network, Nova's delay alone
 * would leave a guest throttled for minutes, to spare it a tenth of a second.
 */
export const downtimeMs = (memoryMiB: number, elapsedMs: number, sentBytes: number): number => {
  const bytes = memoryMiB * MiB;
  const byTime = elapsedMs / (stepMsPerGiB * Math.max(memoryGiBMin, bytes / GiB));
  const step = Math.min(steps, Math.floor(Math.max(byTime, sentBytes / bytes)));
  return firstDowntimeMs + (step * (lastDowntimeMs - firstDowntimeMs)) / steps;
};

/** Passes a migration's bytes on, and takes each step when it is due. */
export async function* raisingDowntime(
  { qemu, runtime: { clock } }: Pick<Machine, 'qemu' | 'runtime'>,
  memoryMiB: number,
  bytes: AsyncIterable<Uint8Array>,
): AsyncIterable<Uint8Array> {
  const startMs = clock.monotonicMs();
  let [sentBytes, allowedMs] = [0, firstDowntimeMs];
  for await (const piece of bytes) {
    sentBytes += piece.length;
    const dueMs = downtimeMs(memoryMiB, clock.monotonicMs() - startMs, sentBytes);
    // Not awaited: in its last pass QEMU answers nothing until these bytes are read.
    if (dueMs > allowedMs)
      qemu.execute('migrate-set-parameters', { 'downtime-limit': dueMs }).catch(() => undefined);
    allowedMs = dueMs;
    yield piece;
  }
}
