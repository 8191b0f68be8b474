import test from 'ava';
import { loginBugs } from './logins.ts';
import { withBug } from './plant.ts';
import { isCaught } from './search.ts';

const { cloudScenario } = await import('../scenario/cloud.ts');

const others = {
  companyShare: 0,
  lanShare: 0,
  deviceShare: 0,
  overlayShare: 0,
  unlockShare: 0,
  zoneShare: 0,
};
const sound = cloudScenario({ ...others, providerShare: 1, busyMs: 45_000 });

for (const [bug, { seen }] of Object.entries(loginBugs))
  test.serial(bug, isCaught, { broken: withBug(bug, sound), sound, seen, seedsMax: 10 });
