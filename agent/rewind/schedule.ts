/**
 * When a policy wants a point, and for how long. Pure. Each tier cuts time into slots, and keeps the first point of each.
 * A subject's slots are shifted by a hash of its id, so the points of many servers spread evenly.
 */
import { crc32 } from 'node:zlib';
import { parsePolicy, type Tier } from '../../proto/rewind.ts';
import type { Timeline } from './records.ts';

const nextSlotMs = (subjectId: string, { everyMs }: Tier, afterMs: number): number =>
  afterMs - ((afterMs + crc32(subjectId)) % everyMs) + everyMs;

/** When each tier next wants a point. A new policy wants one at once. */
const dueTiers = (subjectId: string, policy: string, last: Timeline['last']): (Tier & { dueMs: number })[] =>
  parsePolicy(policy).map((tier) => ({
    ...tier,
    dueMs: last?.policy === policy ? nextSlotMs(subjectId, tier, last.atMs) : 0,
  }));

/** Infinity for `off`. */
export const nextDueMs = (subjectId: string, policy: string, last: Timeline['last']): number =>
  Math.min(...dueTiers(subjectId, policy, last).map(({ dueMs }) => dueMs));

/** How long a point that is taken now is kept. 0 if none is due. */
export const keepMsAt = (subjectId: string, policy: string, last: Timeline['last'], nowMs: number): number =>
  Math.max(0, ...dueTiers(subjectId, policy, last).map(({ dueMs, keepMs }) => (dueMs <= nowMs ? keepMs : 0)));
