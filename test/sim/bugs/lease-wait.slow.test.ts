/** A planted bug for the law One wait. */
import test from 'ava';
import { plant, withBug } from './plant.ts';
import { isCaught } from './search.ts';

const bug = 'a long wait for a lease that begins again';
plant(bug, [{ file: 'agent/compute/lease/watcher.ts', sound: 'keptOf(lease, ageOf(lease))', broken: '0' }]);

const { failoverScenario } = await import('../scenario/failover.ts');

for (const longWait of ['missed reads', 'new watchers'] as const) {
  const sound = failoverScenario(undefined, { opening: 'nothing', isCalm: true, longWait });
  test.serial(`${bug} after ${longWait}`, isCaught, {
    broken: withBug(bug, sound),
    sound,
    seen: /One wait: /,
    seedsMax: 3,
  });
}
