/** What must get done, and by when: requests while hosts are down, and the copies that those hosts took with them. */
import type { Ring } from '../../../agent/ring/port.ts';
import type { ChunkId, HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Disk } from '../disk.ts';
import { keptOn } from '../stored-chunks.ts';
import type { World } from '../world.ts';
import { dueIn, hasGood, idOf, isReadable } from './kept.ts';

/** A request may meet a host that nobody suspects yet, and wait for one or two timeouts. */
const shockMs = 20 * secondMs;
/** Afterwards only the simulated disks delay it, which stall for up to 2 s at a time. */
const steadyMs = 10 * secondMs;

export const watchProgress = (world: World) => {
  let lastDeathMs = Number.NEGATIVE_INFINITY;
  return {
    hostDied(): void {
      lastDeathMs = world.nowMs();
    },
    /** Fails the run unless the work ends in time. `steps` counts the requests that it makes in a row. */
    async timed<T>(what: string, isExcused: () => boolean, work: Promise<T>, steps = 1): Promise<T> {
      const startMs = world.nowMs();
      let isDone = false;
      const look = (): void => {
        const dueMs = Math.max(startMs + steps * steadyMs, lastDeathMs + shockMs);
        if (isDone || isExcused()) return;
        if (world.nowMs() < dueMs) world.after(dueMs - world.nowMs() + 1, look);
        else
          world.fail(new Error(`no progress: ${what} has waited ${Math.round(world.nowMs() - startMs)} ms`));
      };
      look();
      try {
        return await work;
      } finally {
        isDone = true;
        const tookMs = Math.round(world.nowMs() - startMs);
        if (tookMs > secondMs) world.tell(what, 'took', tookMs, 'ms');
      }
    },
  };
};
export type Progress = ReturnType<typeof watchProgress>;

/** Every chunk that the hosts can still read must be on all its owners in the newest layout, and those must be up. */
export const missingCopies = (
  ring: Ring,
  hosts: readonly { readonly id: HostId; readonly disk: Disk }[],
): string[] => {
  const disks = hosts.map(({ disk }) => disk);
  const everyone = ring.wideOwners(0, Number.POSITIVE_INFINITY).at(-1)?.owners ?? [];
  if (everyone.length !== hosts.length)
    return ['copies are not restored: the layout still has the dead hosts'];
  const ids = new Set<ChunkId>(disks.flatMap(keptOn).map(idOf));
  return [...ids]
    .filter((id) => isReadable(disks, id))
    .flatMap((id) =>
      hosts
        .filter((host) => dueIn(ring, id, ring.newest, host.id).some((name) => !hasGood(host.disk, name)))
        .map((host) => `copies are not restored: ${host.id} lacks ${id.slice(0, 8)}`),
    );
};
