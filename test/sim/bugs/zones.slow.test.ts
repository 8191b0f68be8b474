import test from 'ava';
import { withBug } from './plant.ts';
import { isCaught } from './search.ts';
import { zoneBugs } from './zones.ts';

const { cloudScenario } = await import('../scenario/cloud.ts');

const plain = { companyShare: 0, providerShare: 0, deviceShare: 0, overlayShare: 0, busyMs: 0 };

for (const [bug, { focus, seen }] of Object.entries(zoneBugs)) {
  const sound = cloudScenario({ ...plain, zoneShare: 1, zoneFocus: focus });
  test.serial(bug, isCaught, { broken: withBug(bug, sound), sound, seen, seedsMax: 10 });
}
