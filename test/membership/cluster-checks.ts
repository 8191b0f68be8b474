/** Checks that `cluster.test.ts` runs at a small size and `scale.slow.test.ts` at full size. */
import type { HostId } from '../../proto/ids.ts';
import { secondMs } from '../../proto/units.ts';
import { hostNamed, swimWorld } from './swim-world.ts';

export const deaths = (world: ReturnType<typeof swimWorld>): HostId[] =>
  world.events.filter(({ event }) => event.fact.state === 'dead').map(({ event }) => event.fact.host);

export const newsSpreadsWithin = (t, hosts, limitMs) => {
  const world = swimWorld({ hosts, seed: 5 });
  world.startTogether(3 * secondMs);
  const joinedMs = world.nowMs;
  world.start(hostNamed(hosts), [hostNamed(17)]);
  world.run(limitMs);
  const told = world.events.filter(({ event }) => event.fact.host === hostNamed(hosts) && !event.own);
  t.is(
    told.length,
    hosts,
    `all knew after ${told.at(-1) ? (told.at(-1)?.atMs ?? 0) - joinedMs : 'never'} ms`,
  );
  world.events.length = 0;
  world.kill(hostNamed(3));
  world.run(25 * secondMs);
  const dead = world.events.filter(({ event }) => event.fact.state === 'dead');
  t.is(dead.length, hosts);
  t.true((dead.at(-1)?.atMs ?? Infinity) - (dead[0]?.atMs ?? 0) < limitMs);
};

export const lossKillsNobody = (t, forMs) => {
  const world = swimWorld({ hosts: 50, seed: 7, loss: 0.15 });
  world.startTogether();
  world.run(forMs);
  t.deepEqual(deaths(world), []);
};
