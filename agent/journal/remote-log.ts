/** A log that is read from the hosts that have it. */
import { ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { blocksPerRequestMax, type LogName } from '../../proto/message/journal.ts';
import type { Log } from '../runtime/ports.ts';
import { blockEventsMax } from './limits.ts';
import { type HostLog, logId, recordReader } from './log.ts';
import type { LogCalls } from './log-calls.ts';
import type { ReadableLog } from './merge.ts';

export interface Source {
  readonly host: HostId;
  readonly blocks: number;
}

export interface RemoteLog {
  /** Each block comes from the local copy, or else from the first source that has it. */
  from(local: HostLog | undefined, sources: readonly Source[]): ReadableLog;
}

/** Keeps the blocks that it fetched last, for the next page. */
export const remoteLog = (
  world: {
    readonly log: Log;
    readonly calls: LogCalls;
    failed(host: HostId, error: unknown): void;
  },
  name: LogName,
): RemoteLog => {
  let fetched = new Map<number, Uint8Array>();

  /** A reader that walks on in one direction gets twice as many blocks each time. */
  const readAhead = (number: number, blocks: number): number[] => {
    const step = fetched.has(number + 1) ? -1 : 1;
    const count = fetched.has(number - step) ? Math.min(2 * fetched.size, blocksPerRequestMax) : 1;
    return Array.from({ length: count }, (_, at) => number + step * at).filter((n) => n >= 0 && n < blocks);
  };

  const fetch = async (number: number, sources: readonly Source[]): Promise<Uint8Array | undefined> => {
    for (const { host, blocks } of sources.filter((source) => source.blocks > number)) {
      const numbers = readAhead(number, blocks);
      try {
        const found = await world.calls.blocks(host, name, numbers);
        fetched = new Map(found.map((block, at) => [numbers[at] ?? number, block]));
        return found[0];
      } catch (error) {
        world.failed(host, error);
      }
    }
    throw new ShoalError('UNREACHABLE', `Cannot read the journal of host ${name.host}: no copy answers`);
  };

  return {
    from(local, sources) {
      const blocks = Math.max(local?.blocks() ?? 0, ...sources.map((source) => source.blocks));
      const remote = recordReader(
        world.log,
        name,
        async (number) => fetched.get(number) ?? fetch(number, sources),
      );
      return {
        id: logId(name),
        length: () => blocks * blockEventsMax,
        record: (sequence) =>
          local && sequence < local.blocks() * blockEventsMax ? local.record(sequence) : remote(sequence),
      };
    },
  };
};
