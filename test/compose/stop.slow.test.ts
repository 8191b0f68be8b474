import test from 'ava';
import { keyScanGroupsMax } from '../../agent/table/limits.ts';
import { withOneAgent } from '../sim/whole/one-agent.ts';

/** From the next start on, each page of a scan of all groups is followed by another. */
const makeEndless = ({ writer }) => {
  const { range } = writer;
  const scans = { pages: 0 };
  let some = [];
  writer.range = (bounds) => {
    if (bounds.limit !== keyScanGroupsMax) return range(bounds);
    scans.pages++;
    if (some.length === 0) some = [...range(bounds)].slice(0, 1);
    return some;
  };
  return scans;
};

test('an agent stops at once while its sweepers scan a full store', (t) =>
  withOneAgent(async (cloud) => {
    const [box] = cloud.site.boxes;
    await box.restartAgent();
    const scans = makeEndless(box.rows);
    await cloud.until('a long scan', async () => scans.pages > 5_000);
    const startMs = cloud.world.nowMs();
    await box.restartAgent();
    const tookMs = cloud.world.nowMs() - startMs;
    t.true(tookMs < 5_000, `${tookMs} ms`);
  }));
