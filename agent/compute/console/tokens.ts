/**
 * Console tokens. The host that runs a server issues them and keeps them in memory. A token starts with that host's
 * id, so any other host knows where to take it.
 */
import { ShoalError } from '../../../proto/error.ts';
import type { HostId } from '../../../proto/ids.ts';
import type { ConsoleKind } from '../../hypervisor/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { tokenLifetimeMs, tokensPerServerMax } from './limits.ts';

/** Who asked for a URL, and for what. */
export interface Requester {
  /** The Identity token of the request. */
  readonly authToken: string;
  /** The server's. */
  readonly projectId: string;
  readonly guest: string;
  /** The server's project existed when the URL was requested. */
  readonly hadProject?: boolean | undefined;
}

export interface ConsoleRef {
  readonly serverId: string;
  readonly kind: ConsoleKind;
  /** Absent if a host before format 5 took the request. */
  readonly requester?: Requester | undefined;
}

interface Tokens {
  issue(console: ConsoleRef): string;
  /** Throws NOT_AUTHENTICATED. */
  verify(token: string): ConsoleRef;
}

export const invalidToken = (): ShoalError =>
  new ShoalError(
    'NOT_AUTHENTICATED',
    'The console token is invalid or has expired. Request a new console URL.',
  );

export const issuerOf = (token: string): HostId => token.split('.')[0] as HostId;

export const openTokens = ({ clock, chance }: Runtime, self: HostId): Tokens => {
  const grants = new Map<string, ConsoleRef & { readonly expiresMs: number }>();
  return {
    issue({ serverId, kind, requester }) {
      const nowMs = clock.monotonicMs();
      for (const [token, grant] of grants) if (grant.expiresMs <= nowMs) grants.delete(token);
      const token = `${self}.${Buffer.from(chance.bytes(24)).toString('base64url')}`;
      grants.set(token, { serverId, kind, requester, expiresMs: nowMs + tokenLifetimeMs });
      const ofServer = [...grants].filter(([, grant]) => grant.serverId === serverId);
      for (const [oldest] of ofServer.slice(0, -tokensPerServerMax)) grants.delete(oldest);
      return token;
    },
    verify(token) {
      const grant = grants.get(token);
      if (!grant || grant.expiresMs <= clock.monotonicMs()) throw invalidToken();
      return grant;
    },
  };
};
