/** What a project's lists and changes cost on a cloud of its own, and on one where other projects have many resources of each kind. */
import { sized } from './size.ts';
import { printTable, round } from './table.ts';
import { addOthers, openCloud } from './tenants-cloud.ts';
import { quantile } from './times.ts';

const otherProjects = sized(10, 1);
const eachPerProject = sized(1_000, 3);
const samples = sized(50, 2);
const ratioMax = 1.5;

export const benchTenants = async (): Promise<void> => {
  await using parts = new AsyncDisposableStack();
  const [alone, crowded] = [await openCloud(parts), await openCloud(parts)];
  const startMs = performance.now();
  for (let count = 1; count <= otherProjects; count++) {
    const rows = await addOthers(crowded, eachPerProject);
    const seconds = round((performance.now() - startMs) / 1_000);
    console.log(`project ${count} of ${otherProjects}: ${rows} rows copied, ${seconds} s so far`);
  }

  const results = [];
  const requests = [alone, crowded].map(({ lists, changes }) => new Map([...lists, ...changes]));
  for (const title of requests[0].keys()) {
    const times = [[], []];
    // In turns, so that both see the same machine.
    for (let sample = 0; sample < 2 * samples; sample++) {
      const sentMs = performance.now();
      await requests[sample % 2].get(title)();
      times[sample % 2].push(performance.now() - sentMs);
    }
    const [own, shared] = times.map((each) => quantile(each, 0.5));
    results.push([
      title,
      round(own),
      round(shared),
      round(shared / own),
      shared / own <= ratioMax ? 'met' : 'MISSED',
    ]);
  }
  const others = `beside ${otherProjects * eachPerProject} of each, ms`;
  printTable(['request (median)', 'alone, ms', others, 'ratio', `at most ${ratioMax}`], results);
};
