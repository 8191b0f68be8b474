/**
 * Closes unused libp2p connections while a host has more than its limit.
 *
 * Closing a connection fails the requests on it, so both ends agree first. From the question until the connection has
 * closed, each end holds its new requests back. They then go out on a new connection.
 *
 *   A ── peer.release ──> B     B refuses if it keeps A as a neighbour, or waits for an answer from A
 *   A <────── true ────── B
 *   A closes
 */
import { once } from 'node:events';
import type { Connection } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import type { HostId } from '../../../proto/ids.ts';
import { deadline } from '../../base/deadline.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { type ConnectionLimits, releasesAtOnceMax, releaseTimeoutMs } from '../limits.ts';
import { hostIdOfPeer } from '../transport/guard.ts';
import type { ShoalLibp2p } from '../transport/libp2p.ts';
import type { RpcClient } from './rpc-client.ts';

export const releaseMethod = 'peer.release';

export interface IdleConnections {
  /** Call it for each message to or from the host. */
  use(host: HostId): void;
  /** Set while requests to the host must wait. It never rejects. */
  closing(host: HostId): Promise<void> | undefined;
  /** Answers `releaseMethod`. */
  agree(from: HostId): boolean;
  stop(): void;
}

export const closeIdleConnections = (
  world: {
    readonly runtime: Pick<Runtime, 'log' | 'timers'>;
    readonly libp2p: ShoalLibp2p;
    /** Is the host a neighbour, or does a request wait for its answer? */
    isNeeded(host: HostId): boolean;
    clientOf(host: HostId): RpcClient | Promise<RpcClient>;
  },
  limits: ConnectionLimits,
): IdleConnections => {
  const { libp2p } = world;
  const { log, timers } = world.runtime;
  const closing = new Map<HostId, Promise<void>>();
  /** Since the last sweep. */
  let used = new Set<HostId>();
  let isStopped = false;

  const connectionsTo = (host: HostId): Connection[] => libp2p.getConnections(peerIdFromString(host));
  const isOverLimit = (): boolean => libp2p.getPeers().length - closing.size > limits.idleMax;

  const holdRequests = (host: HostId, work: Promise<unknown>): Promise<void> => {
    const held = work
      .catch((error: unknown) => log.debug('idle connection not closed', { host, error }))
      .then(() => void closing.delete(host));
    closing.set(host, held);
    return held;
  };

  const release = async (host: HostId): Promise<void> => {
    if (isStopped || !isOverLimit() || connectionsTo(host).length === 0) return;
    const client = await world.clientOf(host);
    if (used.has(host) || closing.has(host) || world.isNeeded(host) || !isOverLimit()) return;
    const askAndClose = async (): Promise<void> => {
      if ((await client.request(releaseMethod, null, releaseTimeoutMs, undefined)) !== true) return;
      await Promise.all(connectionsTo(host).map((connection) => connection.close()));
      log.debug('idle connection closed', { host });
    };
    await holdRequests(host, askAndClose());
  };

  const sweep = async (): Promise<void> => {
    const idle = libp2p
      .getPeers()
      .map(hostIdOfPeer)
      .filter((host) => !used.has(host) && !world.isNeeded(host));
    used = new Set();
    // A host that is gone or off the roster loses its connection without this.
    await mapLimit(idle, releasesAtOnceMax, (host) => release(host).catch(() => {}));
  };

  let cancel = (): void => {};
  const arm = (): void => {
    if (!isStopped) cancel = timers.after(limits.idleMs, () => void sweep().then(arm));
  };
  arm();

  const untilClosed = async (host: HostId): Promise<void> => {
    // Longer than the other end waits for the answer.
    using limit = deadline(`see host ${host} disconnect`, 2 * releaseTimeoutMs, undefined, timers.after);
    const { signal } = limit;
    await Promise.all(connectionsTo(host).map((connection) => once(connection, 'close', { signal })));
  };

  return {
    use: (host) => void used.add(host),
    closing: (host) => closing.get(host),
    agree(from) {
      if (closing.has(from) || world.isNeeded(from)) return false;
      void holdRequests(from, untilClosed(from));
      return true;
    },
    stop() {
      isStopped = true;
      cancel();
    },
  };
};
