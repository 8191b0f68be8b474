/**
 * Decides what time it is, from the hosts' answers. A time is kept as its offset from this host's monotonic clock, so it
 * runs on whatever happens to wall clocks between two polls.
 *
 *     agreed ── the majority's time leaves the trusted time ──► gap: a jump, or a power-off
 *     gap ── the clocks return │ another host trusts the new time │ the wait is over │ an operator accepts ──► agreed
 *
 * Rejected: keeping the trusted time in a register. Tables need the time themselves.
 */
import { agreeWithinMs, powerOffMsMax, settleMs, slewRate, stepMsMax } from './limits.ts';

export interface Reading {
  readonly wallOffsetMs: number;
  /** Absent: the host is new, or of a release that keeps none. */
  readonly trustedOffsetMs?: number | undefined;
  readonly hasJumped?: boolean | undefined;
}

interface Gap {
  readonly kind: 'jump' | 'power-off';
  /** Negative: backwards. */
  readonly sizeMs: number;
  /** Monotonic. */
  readonly endsAtMs: number;
}

export interface Knowledge {
  /** Monotonic time of the last poll. */
  readonly atMs: number;
  readonly hasMajority: boolean;
  /** From the last poll that had a majority. */
  readonly majorityOffsetMs?: number | undefined;
  /** The agreed time as it has run on, without jumps. */
  readonly trustedOffsetMs?: number | undefined;
  /** The trusted time comes from a disk, and may lack the time that the hosts were off. */
  readonly mayHaveBeenOff?: boolean;
  readonly gap?: Gap | undefined;
}

export const clamp = (value: number, min: number, max: number): number => Math.min(max, Math.max(min, value));

/** The latest time that more than half of `hosts` have reached, with clocks that agree. */
export const majorityOffset = (readings: readonly Reading[], hosts: number): number | undefined => {
  const offsets = readings.map(({ wallOffsetMs }) => wallOffsetMs).sort((a, b) => a - b);
  const othersNeeded = Math.floor(hosts / 2);
  return offsets.findLast(
    (offset, index) => (offsets[index + othersNeeded] ?? Infinity) - offset <= agreeWithinMs,
  );
};

const isStep = (differenceMs: number): boolean => Math.abs(differenceMs) <= stepMsMax;

/** A jump is waited out for as long as it was large: what it made due at once is then due by either time. */
const gapOf = (known: Knowledge, others: readonly Reading[], sizeMs: number, atMs: number): Gap => {
  const isSame = known.gap === undefined || isStep(known.gap.sizeMs - sizeMs);
  const isUnseen = known.mayHaveBeenOff && !others.some(({ hasJumped }) => hasJumped);
  const kind = isUnseen && sizeMs > 0 && sizeMs <= powerOffMsMax ? 'power-off' : 'jump';
  if (isSame && known.gap?.kind === kind) return known.gap;
  return { kind, sizeMs, endsAtMs: atMs + (kind === 'jump' ? Math.abs(sizeMs) : settleMs) };
};

export const learn = (
  before: Knowledge,
  majorityOffsetMs: number | undefined,
  others: readonly Reading[],
  atMs: number,
): Knowledge => {
  const trustedByOthers = others.flatMap(({ trustedOffsetMs }) => trustedOffsetMs ?? []);
  // A new host takes over the others' trusted time, and with it their hold.
  const known =
    before.trustedOffsetMs === undefined && trustedByOthers.length > 0
      ? { ...before, trustedOffsetMs: Math.max(...trustedByOthers), mayHaveBeenOff: true }
      : before;
  if (majorityOffsetMs === undefined) return { ...known, atMs, hasMajority: false };
  const agreed = { atMs, hasMajority: true, majorityOffsetMs, trustedOffsetMs: majorityOffsetMs };
  const trustedOffsetMs = known.trustedOffsetMs ?? majorityOffsetMs;
  const sizeMs = majorityOffsetMs - trustedOffsetMs;
  if (isStep(sizeMs)) {
    const slewMs = known.mayHaveBeenOff ? stepMsMax : (atMs - known.atMs) * slewRate;
    return { ...agreed, trustedOffsetMs: trustedOffsetMs + clamp(sizeMs, -slewMs, slewMs) };
  }
  // One witness is enough: no wrong clock can move a trusted time.
  const witnessed = trustedByOthers.find((offset) => isStep(majorityOffsetMs - offset));
  if (witnessed !== undefined) return { ...agreed, trustedOffsetMs: witnessed };
  const gap = gapOf(known, others, sizeMs, atMs);
  return atMs >= gap.endsAtMs ? agreed : { ...known, ...agreed, trustedOffsetMs, gap };
};
