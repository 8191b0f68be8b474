/** A fault for leases: a host is cut off, and renews between a watcher's last read and its revocation. */
import { minuteMs, secondMs } from '../../../proto/units.ts';
import type { Box } from './box.ts';
import type { Cloud } from './cloud.ts';
import { harm } from './faults.ts';

/** After this long a watcher goes on without the renewal. */
const renewalWaitMs = 10 * secondMs;

/** Puts `around(change, hostId, key, next)` in place of each change that this agent makes to a lease. */
export const aroundLeases = (box: Box, around): void => {
  const { table } = box.agent.declaredTables().find(({ schema }) => schema.name === 'host-lease');
  const { change } = table;
  table.change = (...given) => around(change, ...given);
};

/** Call it before the agents start. Returns the fault, which returns its end. */
export const openLateRenewal = (cloud: Cloud) => {
  let ambush: { hostId: string; end(): void; renewed: PromiseWithResolvers<void> } | undefined;
  cloud.onAgent.push((box: Box) => {
    const { timers } = box.runtime;
    aroundLeases(box, async (change, hostId, key, next) => {
      if (hostId === ambush?.hostId && hostId !== box.hostId) {
        ambush.end();
        await Promise.race([ambush.renewed.promise, timers.sleep(renewalWaitMs)]);
      }
      const lease = await change(hostId, key, next);
      if (hostId === ambush?.hostId && hostId === box.hostId) ambush.renewed.resolve();
      return lease;
    });
  });
  return (victim: Box): (() => void) => {
    const { world, site } = cloud;
    world.fault('late renewal');
    const end = harm(cloud, 'isolation', victim, world.random, site);
    world.after(minuteMs, end);
    // A renewal that was under way must not count.
    world.after(5 * secondMs, () => {
      ambush = { hostId: victim.hostId, end, renewed: Promise.withResolvers() };
    });
    return end;
  };
};
