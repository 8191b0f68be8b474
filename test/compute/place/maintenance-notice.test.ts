import test from 'ava';
import { openMaintenance } from '../../../agent/compute/place/maintenance.ts';
import { openParts } from '../parts.ts';

test("a host begins its drain anew for its own maintenance, and not for another's", async (t) => {
  const parts = await openParts();
  const maintenance = openMaintenance(parts);
  maintenance.onRequest(parts.noting('drain'));
  await maintenance.begin('b', 'admin');
  await maintenance.end('b');
  t.deepEqual(parts.calls, []);
  await maintenance.begin('a', 'admin');
  t.true(parts.calls.includes('drain'));
});
