/** What any host asks of a server's host: small requests over rpc. `host/serve-host-calls.ts` answers them. */

import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Room } from '../capacity/claims.ts';
import { claimTimeoutMs, consoleAnswerBytesMax, consoleTimeoutMs, reconcileTimeoutMs } from '../limits.ts';
import { computeRpc } from './rpc.ts';

export interface ClaimRequest extends Room {
  readonly serverId: string;
  readonly projectId: string;
  /** The host first proves that it can start a machine. */
  readonly triesStart?: boolean;
}

export interface HostCalls {
  /** The room is that server's and on the host's disk when it resolves. Throws NO_CAPACITY, UNREACHABLE, TIMEOUT. */
  claim(host: string, request: ClaimRequest): Promise<void>;
  /** Idempotent. The host looks at the server's record and lets go of what is not its own any more. */
  release(host: string, serverId: string): Promise<void>;
  /** Best effort: the host looks at the server now and not at its next turn. */
  poke(host: string, serverId: string): void;
  /** Like `poke`, but waits until the host is done. */
  reconcile(host: HostId, serverId: string): Promise<void>;
  sshPort(host: HostId, serverId: string): Promise<number | null>;
  console(host: string, serverId: string): Promise<Uint8Array>;
}

export const openHostCalls = (plain: Rpc): HostCalls => {
  const rpc = computeRpc(plain);
  return {
    async claim(host, request) {
      await rpc.request(host as HostId, 'compute.claim', request, { timeoutMs: claimTimeoutMs });
    },
    async release(host, serverId) {
      await rpc.request(host as HostId, 'compute.release', { serverId }, { timeoutMs: claimTimeoutMs });
    },
    poke: (host, serverId) => rpc.notify(host as HostId, 'compute.poke', { serverId }),
    async reconcile(host, serverId) {
      await rpc.request(host, 'compute.reconcile', { serverId }, { timeoutMs: reconcileTimeoutMs });
    },
    sshPort: (host, serverId) =>
      rpc.request(host, 'compute.sshPort', { serverId }, { timeoutMs: consoleTimeoutMs }),
    async console(host, serverId) {
      const answer = await rpc.request(
        host as HostId,
        'compute.console',
        { serverId },
        { timeoutMs: consoleTimeoutMs },
      );
      if (answer.length <= consoleAnswerBytesMax) return answer;
      throw new ShoalError(
        'INTERNAL',
        `Cannot read the console of ${serverId}: host ${host} answers too much`,
      );
    },
  };
};
