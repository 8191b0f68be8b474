/**
 * The time in which this host answers at the shared address.
 *
 *   serving ── quiesce ──► silent ── (another host takes the address) ── drain ──► end
 *      └────────────────────────────── the lease is lost ─────────────────────────►
 *
 * A TCP connection cannot move to another host. So most end before the address moves, and the successor passes the
 * packets of the rest on. Rejected: waiting for all of them first, which would hold up new clients for one long upload.
 */
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import type { Client, Lan, Passing } from './lan.ts';
import { drainMs, handoverLifeMs, lifeMs, passedMax, quietMs } from './limits.ts';

export interface Listeners {
  /** From now on each connection ends after its next answer. */
  drain(): void;
  /** Closes consoles, and the connections that wait for a request. */
  closeIdle(): void;
  /** Cuts all connections. */
  close(): Promise<void>;
}

export interface TenureParts {
  readonly runtime: Runtime;
  listen(address: string): Promise<Listeners>;
}

export interface Tenure {
  readonly address: string;
  readonly lan: Lan;
  /** The kernel has dropped the address, at least this long ago. */
  hasLapsed(sinceMs?: number): boolean;
  /** `askedMs` is from before the lease was renewed, by the monotonic clock. */
  extend(askedMs: number): Promise<void>;
  /** Resolves with the clients whose requests are still under way. Never throws, like the next two. */
  quiesce(): Promise<Client[]>;
  /** Waits for those clients, and ends. */
  drain(): Promise<void>;
  end(): Promise<void>;
}

const lookMs = 100;
/** An announcement can be lost, so it goes with the first renewals, and then with one in so many. */
const [announcementsAtFirst, announceEvery] = [3, 30];

/** If it throws, the host does not have the address. */
export const beginTenure = async (
  { runtime: { clock, timers, log }, listen }: TenureParts,
  { address, lan }: Pick<Tenure, 'address' | 'lan'>,
  firstAskedMs: number,
  passing?: Passing,
): Promise<Tenure> => {
  /** The former holder may still serve these. If the address moves on at once, they go through both successors. */
  const inherited = (): readonly Client[] =>
    (clock.monotonicMs() < firstAskedMs + drainMs && passing?.clients) || [];
  let untilMs = 0;
  let renewals = 0;
  let isSilent = false;
  const warn = (what: string) => (error: unknown) => log.warn(`cannot ${what}`, { address, error });
  const clients = async (): Promise<Client[]> =>
    (await lan.clients().catch(reportUnexpected({ log }, 'list the clients of the API address'))) ?? [];
  const announce = (): void => void lan.announce().catch(warn('announce the API address'));

  const raise = async (askedMs: number): Promise<void> => {
    const leftMs = askedMs + lifeMs - clock.monotonicMs();
    if (leftMs < lifeMs / 6) throw new Error('the lease was renewed too slowly');
    await lan.raise(leftMs);
    untilMs = askedMs + lifeMs;
  };
  const lower = async (): Promise<void> => {
    await lan.lower().catch(warn('remove the API address'));
    if (inherited().length === 0) await lan.clearRules().catch(warn('remove the rules of the API address'));
  };
  const waitForClients = async (waitMs: number): Promise<void> => {
    const endMs = clock.monotonicMs() + waitMs;
    while (clock.monotonicMs() < endMs && (await clients()).length > 0) await timers.sleep(lookMs);
  };

  await lan.clearRules();
  if (passing?.clients.length) await lan.pass(passing).catch(warn('pass open connections on'));
  await raise(firstAskedMs);
  const listeners = await listen(address).catch((error: unknown) =>
    lower().then(() => Promise.reject(error)),
  );
  announce();
  const end = (): Promise<void> => listeners.close().then(lower);

  return {
    address,
    lan,
    hasLapsed: (sinceMs = 0) => clock.monotonicMs() > untilMs + sinceMs,
    async extend(askedMs) {
      if (clock.monotonicMs() > untilMs) renewals = 0;
      await raise(askedMs);
      if (++renewals < announcementsAtFirst || renewals % announceEvery === 0) announce();
    },
    async quiesce() {
      try {
        await lan.silence();
        await lan.raise(handoverLifeMs);
        isSilent = true;
      } catch (error) {
        warn('keep connections open during the handover')(error);
      }
      listeners.drain();
      await waitForClients(quietMs);
      listeners.closeIdle();
      if (isSilent) return [...(await clients()), ...inherited()].slice(0, passedMax);
      await end();
      return [];
    },
    async drain() {
      if (!isSilent) return;
      await waitForClients(drainMs);
      await end();
    },
    end,
  };
};
