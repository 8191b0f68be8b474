/** A term that grows with the square of the hosts doubles a host's count from 12 hosts to 24. `npm run bench -- scale` names it. */
import test from 'ava';
import { type Count, loadsOf, sumOf, units } from './meter.ts';
import { type Phase, runPhases } from './phases.ts';

const sizes = [12, 24];
const phases = ['all-join', 'servers-start', 'idle', 'one-joins', 'rollout', 'zone-lost'];
const found = new Map<string, Phase>();

test.before(async () => {
  for (const hosts of sizes) {
    const onPhase = (phase: Phase): void => void found.set(`${phase.name} ${hosts}`, phase);
    // Work that comes once a minute fills its copies in the first one.
    await runPhases({ hosts, phases, idleMs: 60_000, settleMs: 60_000, onPhase });
  }
});

/** The larger cluster's rate of these kinds, over that of the smaller one. NaN if neither has them. */
const growthOf = (name: string, who: 'mean' | 'busiest', unit: keyof Count, kinds = /./): number => {
  const [small, large] = sizes.map((size) => {
    const { hosts, seconds } = found.get(`${name} ${size}`);
    const chosen = hosts.map((counts) => new Map([...counts].filter(([kind]) => kinds.test(kind))));
    return loadsOf(chosen, seconds)[who][unit];
  });
  return large / small;
};
const below = (t, growth: number, limit: number, what: unknown): void => {
  t.log(`${what}: ${growth.toFixed(2)}`);
  t.true(growth < limit, `${what}: ${growth}`);
};

for (const name of ['idle', 'one-joins', 'rollout', 'zone-lost'])
  test(`scale: in the phase ${name}, a host of 24 does about as much as one of 12`, (t) => {
    for (const unit of units) {
      below(t, growthOf(name, 'mean', unit), 1.25, unit);
      below(t, growthOf(name, 'busiest', unit), 1.5, `${unit} of the busiest`);
    }
  });

test('scale: twice the hosts do not read the shared records more often', (t) => {
  const tables = [
    'key-rotation',
    ':site',
    ':standby',
    '-fleet',
    'backup-target',
    'network.host',
    'api-address',
  ];
  // The same total is half the mean.
  for (const table of tables) below(t, growthOf('idle', 'mean', 'rows', new RegExp(table)), 0.7, table);
});

test('scale: gossip and the progress of a layout cost a host no more among twice the hosts', (t) => {
  below(t, growthOf('idle', 'mean', 'messages', /gossip/), 1.25, 'gossip');
  for (const name of ['all-join', 'one-joins'])
    below(t, growthOf(name, 'mean', 'messages', /layout/), 1.25, name);
});

test('scale: when all join, the first host lists the hosts no more often for each of twice as many', (t) => {
  below(t, growthOf('all-join', 'mean', 'rows', /^range .*network\.host/), 1.5, 'rows of hosts');
});

test('scale: a host lists the hosts for its first server, but not for each address that it takes', (t) => {
  for (const size of sizes) {
    const { hosts } = found.get(`servers-start ${size}`);
    const { rows } = sumOf(hosts.flatMap((counts) => counts.get('range wide:network.host all') ?? []));
    // Both ends count a row, and three owners answer.
    below(t, rows / (2 * 3 * size * size), 1.5, `listings for each of ${size} hosts`);
  }
});
