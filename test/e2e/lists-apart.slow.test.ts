import test from 'ava';
import { addOthers, openCloud } from '../bench/tenants-cloud.ts';

test("no list of any service reads more rows because of other projects' resources", async (t) => {
  await using parts = new AsyncDisposableStack();
  const cloud = await openCloud(parts);
  const rowsRead = async () => {
    const fewest = {};
    // Sweeps and expired caches add to a sample now and then.
    for (let sample = 0; sample < 4; sample++)
      for (const [title, list] of cloud.lists) {
        const before = await cloud.host.rowsRead();
        await list();
        fewest[title] = Math.min(fewest[title] ?? Infinity, (await cloud.host.rowsRead()) - before);
      }
    return fewest;
  };
  const alone = await rowsRead();
  t.true(Object.values(alone).every((rows) => rows > 0));
  await addOthers(cloud, 20);
  t.deepEqual(await rowsRead(), alone);
});
