/** Membership in a cluster whose hosts each keep a few neighbours. */
import test from 'ava';
import { chooseNeighbours } from '../../agent/peer/transport/connections.ts';
import { hostNamed, swimWorld } from './swim-world.ts';

const startWorld = (size, count) => {
  const hosts = Array.from({ length: size }, (_, index) => hostNamed(index));
  const neighbours = new Map(hosts.map((host) => [host, chooseNeighbours(host, hosts, count)]));
  const strays = [];
  const world = swimWorld({
    hosts: size,
    neighboursOf: (host) => neighbours.get(host),
    sending(from, { kind }, to) {
      if (!neighbours.get(from).includes(to) && !neighbours.get(to).includes(from)) strays.push(kind);
    },
  });
  world.startTogether();
  return { world, neighbours, strays };
};
const isSeen = (world, host, state) => world.seen(host).every((seen) => seen === state);

test('contacts: a healthy cluster talks to neighbours only, and news still reaches all', (t) => {
  const { world, strays } = startWorld(100, 12);
  const [host] = world.hosts;
  world.core(host).setDraining(true, world.runtime(host));
  world.run(2_000);
  t.true(isSeen(world, host, 'draining'));
  t.deepEqual(strays, []);
});

test('contacts: a host is found dead though all that keep it as a neighbour died with it', (t) => {
  const { world, neighbours } = startWorld(100, 12);
  const [host] = world.hosts;
  const dead = [host, ...world.hosts.filter((other) => neighbours.get(other).includes(host))];
  for (const one of dead) world.kill(one);
  world.run(120_000);
  t.deepEqual(
    world.hosts.filter((one) => !isSeen(world, one, dead.includes(one) ? 'dead' : 'alive')),
    [],
  );
});
