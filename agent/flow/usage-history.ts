/**
 * The last hour of a machine's CPU, memory, disk and network use, in memory. It is sampled rarely in the background,
 * and also whenever someone reads it, so a graph that is being watched moves faster.
 */
import type { Usage, UsageSample } from '../../proto/rest/usage.ts';
import { hourMs, secondMs } from '../../proto/units.ts';
import type { Clock } from '../runtime/ports.ts';

export const usagePeriodMs = 30 * secondMs;
const usageKeptMs = hourMs;
/** However many people watch, a history has at most usageKeptMs / usageGapMsMin = 900 samples. */
const usageGapMsMin = 4 * secondMs;

/** All but the memory are counters. Undefined: not measured. */
export interface UsageReading {
  /** Busy time, averaged over the CPUs. */
  readonly cpuSeconds: number | undefined;
  readonly memoryBytes: number | undefined;
  readonly diskReadBytes: number | undefined;
  readonly diskWrittenBytes: number | undefined;
  readonly receivedBytes: number | undefined;
  readonly sentBytes: number | undefined;
  /** Only of servers. */
  readonly waits?: Waits;
}

type Operation = 'read' | 'write' | 'flush';

/** What a server has waited for since its machine started. */
interface Waits {
  /** Averaged over the CPUs. */
  readonly stealSeconds: number | undefined;
  readonly disk: Readonly<Record<Operation, Readonly<Record<'count' | 'seconds', number>>>> | undefined;
}

export interface UsageHistory {
  /** Takes a sample, unless the last one is recent. Throws what `measure` throws. */
  sample(): Promise<void>;
  /** Samples first. Throws only if that fails and there is nothing to show. */
  read(): Promise<Usage>;
  /** Undefined unless it is recent, as when the machine has stopped. */
  latest(): UsageSample | undefined;
}

/** Undefined if there is nothing to add up. */
export const total = (values: readonly number[]): number | undefined =>
  values.length > 0 ? values.reduce((sum, value) => sum + value) : undefined;

const waitsBetween = (before: Waits | undefined, after: Waits, spanMs: number): Partial<UsageSample> => {
  const latencyMs = (operation: Operation): number | null => {
    const growth = (counter: 'count' | 'seconds'): number =>
      (after.disk?.[operation][counter] ?? NaN) - (before?.disk?.[operation][counter] ?? NaN);
    const [count, seconds] = [growth('count'), growth('seconds')];
    return count > 0 && seconds >= 0 ? Math.round((100 * seconds * secondMs) / count) / 100 : null;
  };
  const stolen = (((after.stealSeconds ?? NaN) - (before?.stealSeconds ?? NaN)) * secondMs) / spanMs;
  return {
    cpuStealPercent: stolen >= 0 ? Math.min(Math.round(1000 * stolen) / 10, 100) : null,
    diskReadLatencyMs: latencyMs('read'),
    diskWriteLatencyMs: latencyMs('write'),
    diskFlushLatencyMs: latencyMs('flush'),
  };
};

const sampleOf = (before: UsageReading, after: UsageReading, spanMs: number, atMs: number): UsageSample => {
  const rate = (counter: Exclude<keyof UsageReading, 'waits'>, scale = 1): number | null => {
    const growth = (after[counter] ?? NaN) - (before[counter] ?? NaN);
    return growth >= 0 ? Math.round((10 * scale * growth * secondMs) / spanMs) / 10 : null;
  };
  const cpuPercent = rate('cpuSeconds', 100);
  return {
    atMs,
    cpuPercent: cpuPercent && Math.min(cpuPercent, 100),
    memoryBytes: after.memoryBytes ?? null,
    diskReadBytesPerSecond: rate('diskReadBytes'),
    diskWrittenBytesPerSecond: rate('diskWrittenBytes'),
    receivedBytesPerSecond: rate('receivedBytes'),
    sentBytesPerSecond: rate('sentBytes'),
    ...(after.waits && waitsBetween(before.waits, after.waits, spanMs)),
  };
};

export const openUsageHistory = (clock: Clock, measure: () => Promise<UsageReading>): UsageHistory => {
  // Ages are monotonic, so that a step of the wall clock neither reorders the samples nor keeps them for ever.
  let kept: UsageSample[] = [];
  let last: { readonly reading: UsageReading; readonly atMs: number } | undefined;
  let sampling: Promise<void> | undefined;

  const take = async (): Promise<void> => {
    const startMs = clock.monotonicMs();
    kept = kept.filter(({ atMs }) => startMs - atMs < usageKeptMs);
    if (last && startMs - last.atMs < usageGapMsMin) return;
    const [reading, atMs] = [await measure(), clock.monotonicMs()];
    if (last) kept.push(sampleOf(last.reading, reading, atMs - last.atMs, atMs));
    last = { reading, atMs };
  };

  const sample = (): Promise<void> => {
    sampling ??= take().finally(() => {
      sampling = undefined;
    });
    return sampling;
  };

  const onWallClock = (each: UsageSample): UsageSample => ({
    ...each,
    atMs: Math.round(each.atMs + clock.wallMs() - clock.monotonicMs()),
  });

  return {
    sample,
    latest() {
      const newest = kept.at(-1);
      return newest && clock.monotonicMs() - newest.atMs < 2 * usagePeriodMs
        ? onWallClock(newest)
        : undefined;
    },
    async read() {
      await sample().catch((error: unknown) => {
        if (kept.length === 0) throw error;
      });
      return { samples: kept.map(onWallClock) };
    },
  };
};
