/**
 * Sends the journal of the whole cluster to a syslog server. Sending is a duty, and a register
 * for each server holds the cursor after its last delivered batch. So an outage or a change of sender can repeat events, but skips none.
 */

import { hasCode } from '../../../proto/error.ts';
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import { withoutNodeAdvice } from '../../../proto/node-advice.ts';
import { secondMs } from '../../../proto/units.ts';
import { decodeCursor, encodeCursor } from '../../journal/cursor.ts';
import type { Journal, JournalRecord } from '../../journal/port.ts';
import { openDuty } from '../../membership/duty.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import type { Registers } from '../../table/port.ts';
import { framesOf } from './frames.ts';
import { type SyslogSettings, syslogPortDefault } from './settings.ts';

export const forwardPeriodMs = 5 * secondMs;
/** The largest page of the journal. */
const pageEvents = 1_000;
/** A batch takes the same time whatever its size. It grows with a backlog, and shrinks for a server that is too slow. */
const [batchEventsMin, batchEventsMax] = [10, 8 * pageEvents];

export interface ForwarderParts {
  readonly runtime: Runtime;
  readonly members: Members;
  readonly journal: Pick<Journal, 'read'>;
  readonly cursors: Pick<Registers<string>, 'get' | 'change'>;
  deliver(server: SyslogSettings, frames: string, signal: AbortSignal): Promise<void>;
}

export interface Forwarder {
  /** Sends one batch if this host is the sender. Resolves with the time until the next. */
  forward(server: SyslogSettings, signal: AbortSignal): Promise<number>;
  findings(): CheckResult[];
}

export const openForwarder = (parts: ForwarderParts): Forwarder => {
  const { members, journal, cursors, deliver } = parts;
  const duty = openDuty(parts, { name: 'syslog' });
  let failure: string | undefined;
  /** The cursor at which this host last began a batch. */
  let before: string | undefined;
  let firstServer: string | undefined;
  let batchEvents = pageEvents;

  /** Earlier releases have one cursor for any server. It belongs to the first that is seen here. */
  const keyOf = async ({ host, port = syslogPortDefault }: SyslogSettings): Promise<[string, string]> => {
    const name = `${host.toLowerCase()} ${port}`;
    firstServer ??= await cursors.change('cluster', 'server', (stored) => stored ?? name);
    return ['cluster', firstServer === name ? 'cursor' : `cursor ${name}`];
  };

  const readBatch = async () => {
    const records: JournalRecord[] = [];
    for (let after = decodeCursor(before ?? '') ?? {}; ;) {
      const limit = Math.min(pageEvents, batchEvents - records.length);
      const page = await journal.read({ after, limit });
      records.push(...page.records);
      after = page.next;
      if (page.records.length < limit || records.length >= batchEvents) return { records, next: after };
    }
  };

  const sendBatch = async (server: SyslogSettings, signal: AbortSignal): Promise<number> => {
    const key = await keyOf(server);
    before = await cursors.get(...key);
    const { records, next } = await readBatch();
    if (records.length === 0) return 0;
    const frames = records.flatMap((record) =>
      framesOf(record, members.get(record.host)?.name ?? record.host),
    );
    await deliver(server, frames.join(''), signal).catch((error: unknown) => {
      if (hasCode(error, 'TIMEOUT')) batchEvents = Math.max(batchEventsMin, Math.floor(records.length / 4));
      throw error;
    });
    await cursors.change(...key, (stored) => (stored === before ? encodeCursor(next) : stored));
    if (records.length >= batchEvents) batchEvents = Math.min(batchEventsMax, 2 * batchEvents);
    return records.length;
  };

  /** Also true if nothing is left to send. */
  const hasOtherSent = async (server: SyslogSettings): Promise<boolean> =>
    (await cursors.get(...(await keyOf(server)))) !== before ||
    (await journal.read({ after: decodeCursor(before ?? '') ?? {}, limit: 1 })).records.length === 0;

  return {
    async forward(server, signal) {
      if (!duty.isMine()) {
        // The failure stands until another host has sent something, or health would be green at each change of sender.
        if (failure && (await hasOtherSent(server))) failure = undefined;
        return forwardPeriodMs;
      }
      try {
        const sent = await duty.attempt(() => sendBatch(server, signal));
        failure = undefined;
        return sent > 0 ? 0 : forwardPeriodMs;
      } catch (error) {
        // Node reports a name whose addresses all refuse with a code and no message.
        const { message, code } = error as NodeJS.ErrnoException;
        failure = `cannot send the journal to ${server.host}: ${withoutNodeAdvice(message || String(code))
          .replace(/\s+/g, ' ')
          .trim()}`;
        throw error;
      }
    },
    findings: () => (failure ? [clusterFinding('JOURNAL_UNSENT', failure)] : []),
  };
};
