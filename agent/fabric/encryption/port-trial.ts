/**
 * Tries WireGuard's port from each sender to each receiver. One host leads:
 *
 *   receivers listen -> senders knock at all their receivers -> receivers say whom they heard -> again, for what is missing
 *
 * A round costs each host three requests, and three datagrams for each other host. Rejected: a request for each pair, which
 * connects every host to every other.
 */
import { Type } from 'typebox';
import { asShoalError, hasCode, isTransient } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import { toHex } from '../../base/bytes.ts';
import { checker } from '../../peer/check.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { Endpoint, knockKinds, knockMethods, knockPaceMs, roundBytes } from './knocks.ts';

/** A direction fails only if the same kind of knock is lost in each. */
const roundsMax = 5;
const answerMs = 10 * secondMs;

const checkListening = checker('a listening port', Type.Union([Endpoint, Type.String(), Type.Null()]));
const checkSent = checker('sent knocks', Type.Integer());
const checkHeard = checker(
  'heard knocks',
  Type.Union([Type.Array(Type.Tuple([Type.Integer(), Type.Integer()])), Type.Null()]),
);

export interface TrialParts {
  readonly runtime: Pick<Runtime, 'chance'>;
  readonly rpc: Pick<Rpc, 'request'>;
}

export interface Blocked extends Endpoint {
  readonly from: HostId;
  readonly to: HostId;
  /** The first kind that never arrived. */
  readonly lost: keyof typeof knockKinds;
}

export interface Trial {
  readonly blocked: readonly Blocked[];
  /** Why a host cannot use its port. */
  readonly unusable: ReadonlyMap<HostId, string>;
  /** Why a host has dropped out. Its directions are not known. */
  readonly untried: ReadonlyMap<HostId, string>;
  /** Hosts that do not know knocks. */
  readonly older: ReadonlySet<HostId>;
}

const kindNames = Object.keys(knockKinds) as (keyof typeof knockKinds)[];
const allKinds = knockKinds.small | knockKinds.full | knockKinds.fromOwnPort;

export const tryPorts = async (
  { runtime, rpc }: TrialParts,
  senders: readonly HostId[],
  receivers: readonly HostId[],
  signal?: AbortSignal,
): Promise<Trial> => {
  const [unusable, untried] = [new Map<HostId, string>(), new Map<HostId, string>()];
  const older = new Set<HostId>();
  const endpoints = new Map<HostId, Endpoint>();
  const options = { timeoutMs: answerMs + receivers.length * knockPaceMs, ...(signal && { signal }) };

  const askAll = async <T>(
    hosts: Iterable<HostId>,
    method: string,
    bodyOf: (host: HostId) => unknown,
    check: (answer: unknown) => T,
  ): Promise<Map<HostId, T>> => {
    const answers = new Map<HostId, T>();
    const ask = async (host: HostId): Promise<void> => {
      try {
        answers.set(host, check(await rpc.request(host, method, bodyOf(host), options)));
      } catch (error) {
        if (hasCode(error, 'NOT_IMPLEMENTED')) older.add(host);
        else untried.set(host, isTransient(error) ? 'it does not answer' : asShoalError(error).message);
      }
    };
    await Promise.all([...new Set(hosts)].map(ask));
    return answers;
  };

  // Each sender begins with another receiver.
  let open = senders.flatMap((from, number) =>
    [...receivers.slice(number), ...receivers.slice(0, number)]
      .filter((to) => to !== from)
      .map((to) => ({ from, to, number, missing: allKinds })),
  );
  for (let rounds = 0; rounds < roundsMax && open.length > 0; rounds++) {
    const round = toHex(runtime.chance.bytes(roundBytes));
    const listeners = open.map(({ to }) => to);
    endpoints.clear();
    for (const [host, answer] of await askAll(listeners, knockMethods.listen, () => round, checkListening))
      if (typeof answer === 'string') unusable.set(host, answer);
      else if (answer) endpoints.set(host, answer);

    open = open.filter(({ to }) => endpoints.has(to));
    const bySender = Map.groupBy(open, ({ from }) => from);
    const sending = (host: HostId): unknown => ({
      round,
      number: senders.indexOf(host),
      targets: bySender.get(host)?.map(({ to }) => endpoints.get(to)),
    });
    const sent = await askAll(bySender.keys(), knockMethods.send, sending, checkSent);

    const heard = new Map<HostId, ReadonlyMap<number, number>>();
    for (const [host, kinds] of await askAll(endpoints.keys(), knockMethods.heard, () => round, checkHeard))
      if (kinds) heard.set(host, new Map(kinds));
      else untried.set(host, 'its port cannot be tested now. Try again in a minute');
    open = open.flatMap((pair) => {
      const kinds = heard.get(pair.to);
      const missing = kinds && pair.missing & (sent.get(pair.from) ?? 0) & ~(kinds.get(pair.number) ?? 0);
      return missing ? { ...pair, missing } : [];
    });
  }
  const blocked = open.flatMap(({ from, to, missing }) => {
    const [endpoint, lost] = [endpoints.get(to), kindNames.find((name) => missing & knockKinds[name])];
    return endpoint && lost ? { ...endpoint, from, to, lost } : [];
  });
  return { blocked, unusable, untried, older };
};
