/**
 * The peer layer's transport on the virtual network. The roster, its votes, hellos and joins above it are the agent's.
 * A connection opens with the first message, and lasts without traffic while both agents run and their link is whole. Each host
 * dials its neighbours with a ping.
 */
import { deadline } from '../../../agent/base/deadline.ts';
import { orAbort } from '../../../agent/base/or-abort.ts';
import {
  bulkTimeoutMs,
  connectionLimits,
  dialTimeoutMs,
  forcedSilenceMs,
  rpcTimeoutMs,
  rpcTimeoutMsMax,
} from '../../../agent/peer/limits.ts';
import type { Transport, TransportParts } from '../../../agent/peer/open-transport.ts';
import { chooseNeighbours } from '../../../agent/peer/transport/connections.ts';
import { codec } from '../../../proto/codec.ts';
import { asShoalError, ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import { simBulk } from '../bulk.ts';
import type { Host } from '../node.ts';
import type { Box } from './box.ts';

const wire = codec('simulated body');
/** Nine messages in ten are those of tables, which an owner on the same host gets without a copy too. */
const asItIs = { encode: (value) => value, decode: (value) => value };
const wireOf = (method) => (method === 'table.ask' ? asItIs : wire);
const [pingEveryMs, connectedForMs] = [4 * secondMs, 10 * secondMs];

export const simTransport = (host: Host, box: Box, parts: TransportParts, settings): Transport => {
  const { runtime, roster } = parts;
  const { timers, log } = runtime;
  const { world } = host;
  const self = parts.key.hostId;
  const life = host.random.int(2 ** 30);
  const [handlers, topics, waiting, peers] = [new Map(), new Map(), new Map(), new Map()];
  const listeners = [];
  const startMs = host.nowMs();
  let lastId = 0;
  let isStopped = false;

  const boxOf = (place) => box.cloud.boxAt.get(place);
  const isIntact = ({ place, life }) => {
    const [{ ports, node }, { isCut }] = [boxOf(place), box.cloud.network];
    const isServed = ports.peer?.life === life && ports.peer.roster.has(self) && !node.paused;
    return isServed && !isCut(box.place, place) && !isCut(place, box.place);
  };
  const silenceMs = (other) => {
    const peer = peers.get(other);
    if (!peer) return host.nowMs() - startMs;
    if (!peer.isClosed && host.nowMs() - peer.heardMs >= pingEveryMs && isIntact(peer))
      peer.heardMs = host.nowMs();
    peer.isClosed = host.nowMs() - peer.heardMs >= connectedForMs;
    return host.nowMs() - peer.heardMs;
  };
  const isConnected = (other) => peers.has(other) && silenceMs(other) < connectedForMs;
  /** A clone has its original's id at another address. A connection stays with the one that has it. */
  const placeOf = (other) => (isConnected(other) ? peers.get(other).place : other);
  const send = (place, frame) => isStopped || host.send(place, Object.assign(frame, { from: self, life }));
  const others = () => roster.list().flatMap(({ hostId }) => (hostId === self ? [] : hostId));
  let chosen = { version: -1, hosts: [] };
  const neighbours = () => {
    const { version } = roster.position();
    if (chosen.version !== version)
      chosen = { version, hosts: chooseNeighbours(self, others(), connectionLimits.neighbours) };
    return chosen.hosts;
  };

  /** As gossipsub does, it goes round a bad link. */
  const spread = (place, frame) => {
    const { network, boxes } = box.cloud;
    const isWay = (via) =>
      via.agent &&
      roster.has(via.hostId) &&
      !network.isCut(box.place, via.place) &&
      !network.isCut(via.place, place);
    const via =
      network.isCut(box.place, place) &&
      boxes.find((each) => each !== box && each.place !== place && isWay(each));
    if (via) network.send(via.place, place, { ...frame, from: self, isRelayed: true });
    else send(place, frame);
  };

  const call = async (from, method, body, signal) => {
    const handler = handlers.get(method);
    if (!handler) throw new ShoalError('NOT_IMPLEMENTED', `Cannot answer ${method}: no such call`);
    return handler(from, body, signal);
  };

  const serve = async (place, { from, id, method, body, timeoutMs, life: of }) => {
    using limit =
      method === 'table.ask'
        ? undefined
        : deadline(method, timeoutMs ?? rpcTimeoutMsMax, undefined, timers.after);
    const outcome = await call(from, method, wireOf(method).decode(body), limit?.signal).then(
      (value) => ({ body: wireOf(method).encode(value ?? null) }),
      (thrown) => {
        const { code, message, details } = asShoalError(thrown);
        if (code === 'INTERNAL') log.error('rpc handler failed', { method, error: thrown });
        return { error: { code, message, details } };
      },
    );
    if (id) send(place, { kind: 'answer', id, of, ...outcome });
  };

  const request = async (to, method, body, { timeoutMs = rpcTimeoutMs, signal } = {}) => {
    if (to === self) {
      using limit = deadline(`finish ${method}`, timeoutMs, signal, timers.after);
      return await orAbort(call(self, method, body, limit.signal), limit.signal);
    }
    if (!roster.has(to))
      throw new ShoalError('NOT_ON_ROSTER', `Cannot ask host ${to}: it is not on the roster`);
    signal?.throwIfAborted();
    const id = ++lastId;
    const waiter = Object.assign(Promise.withResolvers(), { place: placeOf(to) });
    const abort = () => waiter.reject(signal.reason);
    const code = isConnected(to) ? 'TIMEOUT' : 'UNREACHABLE';
    const cancel = timers.after(timeoutMs, () =>
      waiter.reject(new ShoalError(code, `Host ${to} does not answer ${method}`)),
    );
    signal?.addEventListener('abort', abort);
    waiting.set(id, waiter);
    send(waiter.place, { kind: 'ask', id, method, timeoutMs, body: wireOf(method).encode(body ?? null) });
    try {
      return wireOf(method).decode(await waiter.promise);
    } finally {
      waiting.delete(id);
      cancel();
      signal?.removeEventListener('abort', abort);
    }
  };

  const rpc = {
    self,
    request,
    notify(to, method, body) {
      if (to === self) call(self, method, body, new AbortController().signal).catch(() => {});
      else if (roster.has(to)) send(placeOf(to), { kind: 'ask', method, body: wire.encode(body ?? null) });
    },
    handle(method, handler) {
      if (handlers.has(method)) throw new Error(`rpc method ${method} has a handler already`);
      handlers.set(method, handler);
    },
  };

  /** The other's kernel has closed the connection, or refused it. */
  const reset = (place) => {
    for (const peer of peers.values())
      if (peer.place === place) peer.heardMs = Math.min(peer.heardMs, host.nowMs() - connectedForMs);
    for (const waiter of waiting.values())
      if (waiter.place === place) waiter.reject(new ShoalError('UNREACHABLE', 'The connection was closed'));
  };

  const hear = (place, { from, life }) => {
    const known = isConnected(from) ? peers.get(from) : undefined;
    if (known && known.place !== place) return;
    peers.set(from, { place, life, heardMs: host.nowMs() });
    if (known?.life !== life) for (const listener of listeners) listener(from);
  };

  const receive = (place, frame) => {
    world.wake();
    if (frame.kind === 'reset') return reset(place);
    if (!roster.has(frame.from)) {
      const error = { code: 'NOT_ON_ROSTER', message: 'This host is not on the roster' };
      if (frame.kind === 'ask' && frame.id)
        send(place, { kind: 'answer', id: frame.id, of: frame.life, error });
      return;
    }
    if (!frame.isRelayed && frame.error?.code !== 'NOT_ON_ROSTER') hear(place, frame);
    if (frame.kind === 'ping') send(place, { kind: 'pong' });
    else if (frame.kind === 'ask') {
      if (frame.method !== 'table.ask') world.note('ask', box.name, frame.method);
      void serve(place, frame);
    } else if (frame.kind === 'news')
      for (const handler of topics.get(frame.topic) ?? [])
        Promise.try(handler, frame.from, wire.decode(frame.body)).catch((error) =>
          log.warn('gossip dropped', { error }),
        );
    else if (frame.kind === 'answer' && frame.of === life) {
      const { error, body, id } = frame;
      if (error)
        waiting.get(id)?.reject(new ShoalError(error.code, error.message, { details: error.details }));
      else waiting.get(id)?.resolve(body);
    }
  };

  const ping = () => {
    if (isStopped) return;
    for (const other of neighbours())
      if (!peers.has(other) || silenceMs(other) >= pingEveryMs) send(placeOf(other), { kind: 'ping' });
    host.after(pingEveryMs / 2, ping);
  };
  box.ports.peer = { receive, life, roster, answerJoin: parts.answerJoin };
  host.after(0, ping);

  const bulk = simBulk(rpc);
  return {
    rpc,
    gossip: {
      publish(topic, body) {
        const frame = { kind: 'news', topic, body: wire.encode(body ?? null) };
        for (const other of others()) spread(placeOf(other), frame);
      },
      subscribe: (topic, handler) => void topics.set(topic, [...(topics.get(topic) ?? []), handler]),
    },
    bulk: {
      ...bulk,
      request: (to, method, path, options) =>
        bulk.request(to, method, path, { timeoutMs: bulkTimeoutMs, ...options }),
    },
    // Bulk requests travel as rpc here, so lost large packets are the port's only fault.
    async probeBulk(to) {
      box.cloud.onProbe?.(box.place, to);
      if (!box.hasSmallMtu && !boxOf(to)?.hasSmallMtu) return undefined;
      await timers.sleep(dialTimeoutMs);
      return { address: boxOf(to)?.address, isConnected: true, why: 'there is no answer' };
    },
    async knock(to, _timeoutMs, until) {
      box.cloud.onProbe?.(box.place, to);
      const other = boxOf(to);
      const isLost = [box, other].some(
        (end) => end?.lossRate && host.random.chance(1 - (1 - end.lossRate) ** 2),
      );
      return Boolean(other?.ports.peer && !isLost && (until === 'connect' || !other.isStalled));
    },
    discovery: undefined,
    storage: {
      own: undefined,
      routes: { addressOf: () => undefined, onChange() {}, status: () => ({ count: 0, broken: [] }) },
    },
    connections: {
      connected: () => others().filter(isConnected),
      onConnect: (listener) => void listeners.push(listener),
      isGone: async (other) => other !== self && silenceMs(other) >= forcedSilenceMs,
    },
    neighbours: () => (roster.list().length > connectionLimits.idleMax ? neighbours() : undefined),
    addresses: () => ({ peer: settings.listen, bulk: `${settings.bulk.host}:${settings.bulk.port}` }),
    async stop() {
      for (const waiter of waiting.values())
        waiter.reject(new ShoalError('UNREACHABLE', 'This agent is stopping'));
      isStopped = true;
      box.closePeerPort();
    },
  };
};

/** A join's messages take 20 ms, and pass no cut link. They end with the agent that answers. */
export const simJoinDialer = (own: Box, boxes: readonly Box[]) => async (key) => {
  const pipe = (wait) => {
    const inbox = [];
    return {
      send: (value) => void inbox.push(wire.encode(value)),
      async receive(signal) {
        do await orAbort(wait(), signal);
        while (inbox.length === 0);
        return wire.decode(inbox.shift());
      },
    };
  };
  return {
    async *search(_runtime, { addresses }) {
      yield* addresses.flatMap(({ peer }) => peer);
    },
    async dial(address) {
      const other = boxes.find((box) => address.includes(`/${box.address}/`) && box.ports.peer);
      if (!other) throw new ShoalError('UNREACHABLE', `Cannot reach ${address}`);
      const [there, back] = [other.runtime, own.runtime].map(({ timers }) => pipe(() => timers.sleep(20)));
      const close = () => {};
      void other.ports.peer.answerJoin(
        { send: back.send, receive: there.receive, close },
        { hostId: key.hostId, address },
      );
      return {
        host: other.hostId,
        channel: { send: there.send, receive: back.receive, close },
        [Symbol.asyncDispose]: close,
      };
    },
    async [Symbol.asyncDispose]() {},
  };
};
