/** Which server is drilled next, and what health says. Pure. */
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import { dayMs, hourMs } from '../../../proto/units.ts';
import type { Target } from '../port.ts';
import { type Drill, reasonOf } from './records.ts';

/** One more finding stands for the rest. */
const findingsMax = 20;
/** A new server may wait a week for its first backup. */
const postponedDaysMax = 8;
/** Enough for a terabyte at 50 Mbit/s. */
const runningDaysMax = 2;

export interface Candidate {
  readonly drill: Drill;
  readonly target: Pick<Target, 'name' | 'drillEveryMs' | 'isPaused'>;
  readonly serverName: string;
  /** How long this host has seen its drill run. */
  readonly runningMs: number;
}

const isDue = ({ drill: { result, postponed }, target }: Candidate, nowMs: number): boolean => {
  const { drillEveryMs: everyMs, isPaused } = target;
  if (!everyMs || isPaused) return false;
  // A time far ahead came from a wrong clock, and must not put the drill off.
  const hasWaited = (sinceMs: number, waitMs: number): boolean =>
    Math.abs(nowMs - sinceMs) >= Math.min(waitMs, everyMs);
  // The pause doubles, because a try may fetch all data before it finds no room.
  if (postponed) return hasWaited(postponed.atMs, hourMs * 2 ** (postponed.count - 1));
  return !result || hasWaited(result.atMs, result.status === 'failed' ? dayMs : everyMs);
};

/** Requests come first, and within each group the server that has gone longest without a result. */
export const nextDrill = (candidates: readonly Candidate[], nowMs: number): Drill | undefined =>
  candidates
    .flatMap((candidate) => (candidate.drill.isRequested || isDue(candidate, nowMs) ? candidate.drill : []))
    .sort(
      (a, b) =>
        Number(b.isRequested) - Number(a.isRequested) || (a.result?.atMs ?? 0) - (b.result?.atMs ?? 0),
    )[0];

const problemOf = ({ drill: { result, postponed }, target, runningMs }: Candidate): string | undefined => {
  const at = `at the target "${target.name}"`;
  if (runningMs >= runningDaysMax * dayMs)
    return `has been in its drill ${at} for over ${runningDaysMax} days, and all other drills wait for it`;
  if (result?.status === 'failed')
    return `failed its drill from backup ${result.backup} ${at}. ${reasonOf(result, true)}`;
  const isScheduled = target.drillEveryMs && !target.isPaused;
  return isScheduled && postponed && postponed.atMs - postponed.sinceMs >= postponedDaysMax * dayMs
    ? `has had its drill ${at} postponed for over ${postponedDaysMax} days. ${reasonOf(postponed, true)}`
    : undefined;
};

export const drillFindings = (candidates: readonly Candidate[]): CheckResult[] => {
  const found = new Map<string, CheckResult>();
  for (const candidate of candidates) {
    const [id, name, problem] = [candidate.drill.serverId, candidate.serverName, problemOf(candidate)];
    if (!problem) continue;
    const text = `Server ${JSON.stringify(name)} ${problem}`;
    found.set(id, clusterFinding('BACKUP_DRILL_FAILED', text, { type: 'server', id, name }));
  }
  const more = found.size - findingsMax;
  return [
    ...found.values().take(findingsMax),
    ...(more > 0
      ? [clusterFinding('BACKUP_DRILL_FAILED', `${more} more servers have not passed their drills`)]
      : []),
  ];
};
