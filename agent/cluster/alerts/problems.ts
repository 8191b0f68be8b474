/** Decides when a health finding has become a problem to report, and when that problem is over. No I/O. */
import type { Finding } from '../../../proto/finding.ts';
import type { Change, Entry } from '../../../proto/message/alerts.ts';
import { dayMs, hourMs } from '../../../proto/units.ts';
import { rewritten } from './ledger.ts';
import { flapWindowMs, problemsMax, renewMs } from './limits.ts';
import { changeOf } from './message.ts';

export interface Delays {
  readonly delayMs: number;
  readonly plannedMs: number;
}

/** A host that is suspect, then dead and then stopped has one problem. */
const absenceCodes = ['HOST_DEAD', 'HOST_STOPPED', 'HOST_SUSPECT', 'HOST_SILENT', 'HOST_DOWN_IN_MAINTENANCE'];
/** A host that has just started has yet to find its problems again. */
const recoveryDelays = 4;

/** Without the text, in which counts and percentages change, and without the reason, which older agents do not send. */
const keyOf = ({ code, subject }: Finding): string =>
  `${absenceCodes.includes(code) ? 'HOST_DOWN' : code}/${subject.type}/${subject.id ?? subject.name ?? ''}${subject.directory ?? ''}`;

/** What an operator asked for is reported only once it looks forgotten. */
const onsetMsOf = (code: string, { delayMs, plannedMs }: Delays): number => {
  const longer: Record<string, number> = {
    HOST_SUSPECT: 3 * delayMs,
    HOST_SILENT: 3 * delayMs,
    HOST_STOPPED: plannedMs,
    FAILOVER_NO_ROOM: plannedMs,
    ZONE_NO_ROOM: plannedMs,
    VOTERS_NOT_SPREAD: Math.max(plannedMs, hourMs),
    HOST_DOWN_IN_MAINTENANCE: Math.max(plannedMs, hourMs),
    HOST_DRAINED: Math.max(plannedMs, hourMs),
    LAYOUT_PAUSED: Math.max(plannedMs, hourMs),
    HOST_NOT_UPGRADED: dayMs,
  };
  return Math.max(delayMs, longer[code] ?? 0);
};

const isAboutPresence = ({ code }: Change): boolean => code === 'QUORUM_LOST' || absenceCodes.includes(code);

const recoveryMsOf = (change: Change, { delayMs }: Delays): number =>
  Math.min(flapWindowMs, delayMs * (isAboutPresence(change) ? 1 : recoveryDelays) * 2 ** change.flaps);

/** Is the same news already reported as an event, as a failed backup is? */
const hasEvent = (entries: readonly Entry[], { code, subject }: Finding, nowMs: number): boolean =>
  entries.some(
    ({ change }) =>
      change.state === 'event' &&
      change.code === code &&
      change.atMs > nowMs - flapWindowMs &&
      [subject.id, subject.name].includes(change.subject.id),
  );

export interface ProblemTracker {
  /** Notes one look at health. `atMs` is monotonic. */
  see(findings: readonly Finding[], entries: readonly Entry[], delays: Delays, atMs: number): void;
  /** The entries to write after the last look, and the time until the next could be due. `nowMs` is wall time. */
  plan(entries: readonly Entry[], delays: Delays, nowMs: number): { writes: Entry[]; dueInMs: number };
}

export const trackProblems = (): ProblemTracker => {
  const sightings = new Map<string, { finding: Finding; firstMs: number; goneMs?: number }>();
  /** Reported problems that health no longer shows, and since when. */
  let goneSince = new Map<string, number>();
  let lookedMs = 0;
  /** The last look at which the quorum was lost, or its return was not reported yet. */
  let quorumLostMs = Number.NEGATIVE_INFINITY;

  const begin = (key: string, found: Finding, entries: readonly Entry[], nowMs: number): Entry => {
    const last = entries.find((entry) => entry.key === key);
    const flaps = last && last.change.atMs > nowMs - flapWindowMs ? last.change.flaps + 1 : 0;
    const fields = {
      isTold: hasEvent(entries, found, nowMs),
      change: changeOf(found, 'firing', nowMs, flaps),
    };
    return last ? rewritten(last, fields, nowMs) : { key, stamp: nowMs, ...fields };
  };

  return {
    see(findings, entries, { delayMs }, atMs) {
      lookedMs = atMs;
      const present = new Map(
        findings.filter(({ severity }) => severity !== 'info').map((found) => [keyOf(found), found] as const),
      );
      // A short gap does not restart the wait, or a finding that comes and goes quickly would never be reported.
      for (const [key, sighting] of sightings) {
        if (present.has(key)) continue;
        sighting.goneMs ??= atMs;
        if (atMs - sighting.goneMs >= delayMs) sightings.delete(key);
      }
      for (const [key, finding] of present)
        sightings.set(key, { finding, firstMs: sightings.get(key)?.firstMs ?? atMs });

      // The findings of a host that does not answer are unknown, not gone. Without a quorum, so are most others.
      const absent = new Set(
        findings.flatMap(({ code, subject }) => (absenceCodes.includes(code) ? subject.id : [])),
      );
      const hasQuorum = !findings.some(({ code }) => code === 'QUORUM_LOST');
      if (
        !hasQuorum ||
        entries.some(({ change }) => change.code === 'QUORUM_LOST' && change.state === 'firing')
      )
        quorumLostMs = atMs;
      const isKnown = (change: Change): boolean =>
        isAboutPresence(change) || (hasQuorum && !absent.has(change.subject.hostId ?? change.subject.id));
      goneSince = new Map(
        entries
          .filter(({ key, change }) => change.state === 'firing' && !present.has(key) && isKnown(change))
          .map(({ key }) => [key, goneSince.get(key) ?? atMs]),
      );
    },

    plan(entries, delays, nowMs) {
      const writes: Entry[] = [];
      let dueInMs = Number.POSITIVE_INFINITY;
      const isDue = (sinceMs: number, waitMs: number): boolean => {
        const leftMs = sinceMs + waitMs - lookedMs;
        if (leftMs > 0) dueInMs = Math.min(dueInMs, leftMs);
        return leftMs <= 0;
      };
      const firing = entries.filter(({ change }) => change.state === 'firing');
      const firingKeys = new Set(firing.map(({ key }) => key));
      for (const [key, { finding, firstMs, goneMs }] of sightings) {
        if (goneMs !== undefined) isDue(goneMs, delays.delayMs);
        if (goneMs !== undefined || firingKeys.has(key)) continue;
        const hasRoom = firing.length + writes.length < problemsMax || finding.code === 'QUORUM_LOST';
        // Without a quorum every host fails to read its networks, which is no news of its own.
        const sinceMs = finding.code === 'NETWORK_PROBLEM' ? Math.max(firstMs, quorumLostMs) : firstMs;
        if (hasRoom && isDue(sinceMs, onsetMsOf(finding.code, delays)))
          writes.push(begin(key, finding, entries, nowMs));
      }
      for (const entry of firing) {
        const goneMs = goneSince.get(entry.key);
        if (goneMs !== undefined && isDue(goneMs, recoveryMsOf(entry.change, delays))) {
          const change: Change = { ...entry.change, state: 'resolved', atMs: nowMs };
          writes.push(rewritten(entry, { isTold: false, change }, nowMs));
        } else if (entry.stamp < nowMs - renewMs) writes.push(rewritten(entry, {}, nowMs));
      }
      return { writes, dueInMs };
    },
  };
};
