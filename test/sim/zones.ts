/** Hosts in unequal zones with racks, what happens to zones, and the law of their votes. */
import { chooseVoters } from '../../agent/ring/voter-choice.ts';
import { parsePlace } from '../../agent/ring/zone.ts';
import { mostInOneZone } from '../ring/shapes.ts';

export const openZones = (nodes, random) => {
  const places = new Map();
  const names = random.pick(['a', 'aab', 'abc', 'aaabbc', 'aaaabc', 'aabbcd']).split('');
  const draw = () => `${random.pick(names)}/r${random.int(2)}`;
  const of = (id) => places.get(id) ?? places.set(id, draw()).get(id);
  const members = () => nodes.map(({ id }) => ({ hostId: id, zone: of(id) }));
  const byZone = () => [...Map.groupBy(nodes, ({ id }) => parsePlace(of(id)).zone).values()];
  return {
    of,
    byZone,
    harms: {
      'zone down'() {
        const victims = random.pick(byZone());
        for (const victim of victims) victim.crash();
        return { what: `zone of ${victims[0].id} down`, mend: () => victims.map((victim) => victim.start()) };
      },
      'moved host'() {
        const victim = random.pick(nodes);
        victim.crash();
        places.set(victim.id, draw());
        return { what: `${victim.id} moves to ${of(victim.id)}`, mend: () => victim.start() };
      },
    },
    /** What is wrong with these voters while every host is up. */
    faultOf({ hosts, quorum }) {
      const seats = chooseVoters(members()).length;
      if (hosts.length !== seats) return `${hosts.length} hosts vote, not ${seats}`;
      const isNeeded = byZone().length >= 3 && hosts.length - mostInOneZone(members(), hosts) < quorum;
      return isNeeded ? `the votes need one zone: ${hosts.map(of).join(' ')}` : undefined;
    },
  };
};
