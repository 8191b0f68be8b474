/**
 * TLS connections of their own to hosts that are asked for rows all the time. On libp2p each message passes three layers of
 * JavaScript at either end, and gets a cipher of its own; here it is one write (docs/design/direct-links.md).
 *
 *   counted ── asked often in one period ── dialled ── carries ── retired ── closed, once nobody waits on it
 *      ^                                       │ fails              │ seldom asked, or an answer did not come
 *      └────────── in the next period ─────────┴────────────────────┘
 *
 * A link only makes things cheaper. Nobody waits for one, and without one all goes by libp2p.
 */
import { hasCode } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { directLinksMax, directPeriodMs, directRequestsMin } from '../limits.ts';
import type { Carrier } from './carrier.ts';
import { type RpcClient, rpcClient } from './rpc-client.ts';

export interface DirectLinks {
  /** Counts a request to the host. Undefined: there is no link for it now. */
  use(to: HostId): Pick<RpcClient, 'request'> | undefined;
  has(to: HostId): boolean;
  /** What waits on the host's links fails with UNREACHABLE. */
  cut(to: HostId): void;
  /** The host is reached at another address now. Its link ends when nothing waits on it, and a new one may be dialled. */
  renew(to: HostId): void;
  stop(): void;
}

interface Link extends Pick<RpcClient, 'request' | 'abort'> {
  readonly to: HostId;
  retire(): void;
}

export const directLinks = (world: {
  readonly runtime: Pick<Runtime, 'clock' | 'timers' | 'log'>;
  /** Settles within a bound. */
  readonly dial: (to: HostId) => Promise<Carrier>;
  /** A request on the host's link got no answer in time. */
  readonly timedOut?: (to: HostId) => void;
}): DirectLinks => {
  const { runtime } = world;
  /** Requests of this period. */
  const counts = new Map<HostId, number>();
  const dialled = new Set<HostId>();
  const carrying = new Map<HostId, Link>();
  /** Retired ones included. */
  const open = new Set<Link>();
  let cancelPeriod: (() => void) | undefined;
  let isStopped = false;

  const linkOn = (carrier: Carrier, to: HostId): Link => {
    let waiting = 0;
    const closeIfDone = (): void => {
      if (waiting === 0 && carrying.get(to) !== link) client.abort(new Error('it is not needed any more'));
    };
    const retire = (): void => {
      if (carrying.get(to) === link) carrying.delete(to);
      closeIfDone();
    };
    const client: RpcClient = rpcClient(
      { runtime, carrier, to },
      {
        silent: () => client.abort(new Error('it does not answer')),
        refused: retire,
        closed() {
          open.delete(link);
          retire();
        },
      },
    );
    const request: Link['request'] = async (method, body, timeoutMs, signal) => {
      waiting++;
      try {
        return await client.request(method, body, timeoutMs, signal);
      } catch (thrown) {
        // It may be this connection alone that loses its packets.
        if (hasCode(thrown, 'TIMEOUT')) {
          retire();
          world.timedOut?.(to);
        }
        throw thrown;
      } finally {
        waiting--;
        closeIfDone();
      }
    };
    const link: Link = { to, request, retire, abort: client.abort };
    return link;
  };

  const startPeriod = (): void => {
    cancelPeriod ??= runtime.timers.after(directPeriodMs, () => {
      cancelPeriod = undefined;
      for (const [to, link] of carrying) if ((counts.get(to) ?? 0) < directRequestsMin) link.retire();
      counts.clear();
      if (carrying.size + dialled.size > 0) startPeriod();
    });
  };

  const dial = async (to: HostId): Promise<void> => {
    if (dialled.has(to) || open.size + dialled.size >= directLinksMax) return;
    dialled.add(to);
    try {
      const link = linkOn(await world.dial(to), to);
      if (isStopped) return link.retire();
      open.add(link);
      carrying.set(to, link);
      runtime.log.debug('direct link open', { host: to });
    } catch (thrown) {
      runtime.log.debug('no direct link', { host: to, error: thrown });
    } finally {
      dialled.delete(to);
    }
  };

  return {
    use(to) {
      if (isStopped) return undefined;
      const count = (counts.get(to) ?? 0) + 1;
      counts.set(to, count);
      startPeriod();
      const link = carrying.get(to);
      if (!link && count === directRequestsMin) void dial(to);
      return link;
    },
    has: (to) => open.values().some((link) => link.to === to),
    cut(to) {
      for (const link of open)
        if (link.to === to) link.abort(new Error('the host is not connected any more'));
    },
    renew(to) {
      carrying.get(to)?.retire();
      counts.delete(to);
    },
    stop() {
      isStopped = true;
      cancelPeriod?.();
      for (const link of open) link.abort(new Error('this agent is stopping'));
    },
  };
};
