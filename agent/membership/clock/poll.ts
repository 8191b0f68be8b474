/** Asks other hosts for their clocks: a few while they confirm the known time, and all of them before that time changes. */
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/compile';
import { hasCode } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { Members } from '../port.ts';
import { clamp, majorityOffset, type Reading } from './agreement.ts';
import type { ClusterClock } from './cluster-clock.ts';
import { agreeWithinMs, answerMsMax, sampleSize } from './limits.ts';

export const clockMethod = 'members.clock';
/** Up to 0.9.0 a host tells its clock only as a part of its health. */
const olderMethod = 'cluster.state';

const Answer = Type.Object({
  wallMs: Type.Number(),
  trustedMs: Type.Optional(Type.Number()),
  hasJumped: Type.Optional(Type.Boolean()),
});
type Answer = Static<typeof Answer>;
export const answerSchema = Compile(Answer);

export interface PollParts {
  readonly runtime: Pick<Runtime, 'log'>;
  readonly clock: ClusterClock;
  readonly rpc: Rpc;
  readonly members: Members;
}

interface Poll {
  readonly offsetMs: number | undefined;
  readonly others: readonly Reading[];
  readonly askedCount: number;
}

export const ownOffsetMs = ({ own }: ClusterClock): number => own.wallMs() - own.monotonicMs();

export const answerOf = ({ own, known }: ClusterClock): Answer => ({
  wallMs: own.wallMs(),
  ...(known.trustedOffsetMs !== undefined && { trustedMs: own.monotonicMs() + known.trustedOffsetMs }),
  // A host that was off has not seen the jump happen, and must not keep others from taking a power-off for one.
  hasJumped: known.gap?.kind === 'jump' && !known.mayHaveBeenOff,
});

const read = async (
  { runtime, clock, rpc }: PollParts,
  host: HostId,
  signal: AbortSignal,
): Promise<Reading[]> => {
  const ask = (method: string): Promise<unknown> =>
    rpc.request(host, method, {}, { timeoutMs: answerMsMax, signal });
  const sentMs = clock.monotonicMs();
  const answer = await ask(clockMethod)
    .catch((error: unknown) => (hasCode(error, 'NOT_IMPLEMENTED') ? ask(olderMethod) : Promise.reject(error)))
    .catch(reportUnexpected(runtime, 'read the clock of a host', 'NOT_IMPLEMENTED'));
  if (!answerSchema.Check(answer)) return [];
  const { wallMs, trustedMs, hasJumped } = answer;
  // It answered at some moment of the exchange. Take the one that fits this host's clock best.
  const answeredMs = clamp(wallMs - ownOffsetMs(clock), sentMs, clock.monotonicMs());
  const trustedOffsetMs = trustedMs === undefined ? undefined : trustedMs - answeredMs;
  return [{ wallOffsetMs: wallMs - answeredMs, trustedOffsetMs, hasJumped }];
};

export const pollClocks = async (parts: PollParts, signal: AbortSignal): Promise<Poll> => {
  const { clock, members } = parts;
  const all = members.list().map(({ hostId }) => hostId);
  const up = all.filter((host) => members.isReachable(host)).sort();
  const next = [...up.filter((host) => host > members.self), ...up.filter((host) => host < members.self)];
  if (next.length + 1 <= all.length / 2) return { offsetMs: undefined, others: [], askedCount: 0 };

  /** No host is asked twice: the sample's answers, and its silence, also count in the poll of all. */
  const readings: Promise<Reading[]>[] = [];
  const poll = async (hosts: readonly HostId[], outOf: number): Promise<Poll> => {
    for (const host of hosts.slice(readings.length)) readings.push(read(parts, host, signal));
    const others = (await Promise.all(readings)).flat();
    return {
      offsetMs: majorityOffset([{ wallOffsetMs: ownOffsetMs(clock) }, ...others], outOf),
      others,
      askedCount: hosts.length,
    };
  };
  if (next.length > sampleSize) {
    const sample = await poll(next.slice(0, sampleSize), sampleSize + 1);
    const { majorityOffsetMs, trustedOffsetMs } = clock.known;
    // A host that has just started knows no time, but its neighbours may.
    const knownOffsets =
      majorityOffsetMs === undefined
        ? [trustedOffsetMs, ...sample.others.map((other) => other.trustedOffsetMs)]
        : [majorityOffsetMs];
    const isConfirmed = (offsetMs: number | undefined): boolean =>
      offsetMs !== undefined &&
      sample.offsetMs !== undefined &&
      Math.abs(sample.offsetMs - offsetMs) <= agreeWithinMs;
    if (knownOffsets.some(isConfirmed)) return sample;
  }
  return poll(next, all.length);
};
