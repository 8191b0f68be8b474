/**
 * The one writer of this host's wishes. What an operator asks for here is on the disks of a majority of the layout's
 * voters before it is confirmed: whatever is agreed afterwards has met it. They are asked what they hold
 * first, so a host that has not heard of an earlier wish goes above it: of two that were confirmed the later one stands.
 */
import { asShoalError, ShoalError } from '../../proto/error.ts';
import type { HostId } from '../../proto/ids.ts';
import { type Layout, Wishes } from '../../proto/message/layout.ts';
import { ceiling } from '../base/ceiling.ts';
import { serial } from '../base/serial.ts';
import { checker } from '../peer/check.ts';
import type { Rpc } from '../peer/port.ts';
import type { Clock, Log } from '../runtime/ports.ts';
import { acceptorsOf } from './layout.ts';
import type { LayoutStore } from './layout-store.ts';
import { changesWaitingMax, voteTimeoutMs } from './limits.ts';
import { quorumOf } from './owner-index.ts';
import { mergeWishes, nextWish, pruneWishes, type RosterLook } from './wishes.ts';

export interface WishBookWorld extends RosterLook {
  readonly log: Log;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly rpc: Rpc;
  readonly store: LayoutStore;
  newest(): Layout | undefined;
  changed(): void;
  /** To everyone, best effort. */
  publish(wishes: Wishes): void;
}

const checkWishes = checker('wishes', Wishes);

export const wishBook = (world: WishBookWorld) => {
  const { rpc, store, log } = world;
  const changes = serial('wishes', changesWaitingMax);
  let held = store.loadWishes();

  const change = (work: (now: Wishes) => Wishes): Promise<void> =>
    changes.run(async () => {
      const next = pruneWishes(work(held), world);
      if (next === held) return;
      await store.saveWishes(next);
      held = next;
      world.changed();
    });
  /** A sequence that nobody could go above was made up: operators raise it by one. */
  const hear = (told: Wishes): Promise<void> => {
    const highest = ceiling(world.clock.wallMs(), 1);
    const good = Object.fromEntries(Object.entries(told).filter(([, { sequence }]) => sequence <= highest));
    return change((now) => mergeWishes(now, good));
  };

  rpc.handle('layout.wish', async (_from, body) => {
    await hear(checkWishes(body));
    return held;
  });

  /** How many voters hold these wishes, this host included; what they hold is known here then. */
  const tell = async (voters: readonly HostId[], wishes: Wishes): Promise<number> => {
    const told = await Promise.all(
      voters.map(async (host) => {
        if (host === rpc.self) return 1;
        try {
          const answer = await rpc.request(host, 'layout.wish', wishes, { timeoutMs: voteTimeoutMs });
          const there = checkWishes(answer);
          await hear(there);
          // It keeps none about a host that it knows to be gone.
          return mergeWishes(there, wishes) === there ? 1 : 0;
        } catch (thrown) {
          log.warn('cannot send a requested layout change', { host, error: asShoalError(thrown).message });
          return 0;
        }
      }),
    );
    return told.reduce<number>((sum, one) => sum + one, 0);
  };

  return {
    get held() {
      return held;
    },
    hear,
    /** After a change of the roster. */
    prune: (): Promise<void> => change((now) => now),

    /** Throws BUSY before this host knows a layout; NOT_FOUND for a host that is not on the roster here; QUORUM_MISSED when it is wished here, and its majority is not reached yet. */
    async wish(name: Parameters<typeof nextWish>[1], value: number, by: string): Promise<void> {
      const newest = world.newest();
      if (!newest)
        throw new ShoalError('BUSY', 'Cannot change the layout: this host has not received one yet');
      if (name.startsWith('drain/') && !world.isRostered(name.slice('drain/'.length) as HostId))
        throw new ShoalError('NOT_FOUND', 'Cannot drain or undrain the host: it is not in the cluster');
      const voters = acceptorsOf(newest);
      const asked = await tell(voters, {});
      let wish: Wishes = {};
      // In its turn: of two that are wished here at once the later one goes above the earlier.
      await change((now) => {
        wish = nextWish(now, name, { value, host: rpc.self, atMs: world.clock.wallMs(), by });
        return mergeWishes(now, wish);
      });
      log.info('layout wish', { name, value, by });
      world.publish(wish);
      const reached = Math.min(asked, await tell(voters, wish));
      if (reached >= quorumOf(voters.length)) return;
      throw new ShoalError(
        'QUORUM_MISSED',
        `Cannot confirm the change: only ${reached} of ${voters.length} voters have stored it. The others get it when they are back`,
      );
    },
  };
};

export type WishBook = ReturnType<typeof wishBook>;
