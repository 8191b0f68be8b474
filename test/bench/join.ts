/** How long `shoal dev up` takes until a cluster of empty hosts is healthy, and how many layout versions it needs. */
import { secondMs } from '../../proto/units.ts';
import { startCluster } from './cluster.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';

const sizes = sized([3, 16], [2]);

const measure = async (hosts: number) => {
  const startMs = performance.now();
  await using cluster = await startCluster(hosts);
  const seconds = (performance.now() - startMs) / secondMs;
  const { newest } = JSON.parse(await cluster.shoal('layout', 'show', '--output', 'json'));
  return { hosts, seconds, versions: Number(newest) };
};

export const benchJoin = async (): Promise<void> => {
  const results = [];
  for (const hosts of sizes) results.push(await measure(hosts));
  const firstSeconds = results[0]?.seconds ?? 1;
  printTable(
    ['hosts', 'seconds until healthy', 'times the first (goal: at most 6)', 'layout versions'],
    results.map(({ hosts, seconds, versions }) => [
      hosts,
      round(seconds),
      round(seconds / firstSeconds),
      versions,
    ]),
  );
};
