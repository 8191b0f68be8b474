/** Planted bugs for the laws about zones. Import this file before the agent. */
import { instead } from '../instead.ts';
import { plant, wrapping } from './plant.ts';

const unnamed = (hidden: string) => ({
  'cluster/loss/next-failure.ts nextFailureFindings': (real) => (outlook) =>
    real(outlook).filter(({ code }) => code !== hidden),
});
const withoutSpread = (hosts) => instead(hosts, { spread: () => undefined });

/** While `isDue`, a new log prefers the hosts of its writer's room. Nothing ever finds fault with that. */
const crowdedLogs = (isDue) => ({
  'disk/log/placement.ts createSegment':
    (real) =>
    (parts, ...rest) => {
      const { hosts } = parts;
      const isFar = (host) => Number(hosts.spread().zones[host][0] !== hosts.spread().zones[hosts.self][0]);
      const placement = (id) => {
        const found = hosts.placement(id);
        return { ...found, others: found.others.toSorted((a, b) => isFar(a) - isFar(b)) };
      };
      return real(
        isDue(hosts) ? { ...parts, hosts: instead(withoutSpread(hosts), { placement }) } : parts,
        ...rest,
      );
    },
  'disk/log/placement.ts isMisplaced': (real) => (hosts, place) => real(withoutSpread(hosts), place),
  'disk/log/placement.ts mustMove': (real) => (hosts, place) => real(withoutSpread(hosts), place),
  ...unnamed('ZONE_AT_RISK'),
});

const small = { sizes: [2, 2, 1], isIdle: false };

/** `parts` has, by file and export, a function from the real part to the broken one. */
export const zoneBugs = {
  'logs with two copies in one room': {
    parts: crowdedLogs(() => true),
    focus: { ...small, episode: 'plain' },
    seen: /does not write|Kept/,
  },
  'a log that stays where it was opened while a room was down': {
    parts: crowdedLogs((hosts) => !hosts.all().every(hosts.isReachable)),
    focus: { ...small, episode: 'return', isIdle: true },
    seen: /does not write|Kept/,
  },
  'a removal that does not look at the logs': {
    parts: {
      'cluster/loss/spare.ts lastCopiesOn':
        (real) =>
        (...values) =>
          real(...values).filter(({ kind }) => kind !== 'log'),
    },
    focus: { ...small, sizes: [2, 1, 1], episode: 'writer' },
    seen: /Kept: .* were flushed/,
  },
  'health that finds room for one host only': {
    parts: { 'compute/load/stranded.ts surveyRoom': () => async () => () => [] },
    focus: { ...small, episode: 'full' },
    seen: /does not write, and is ERROR/,
  },
  'voters that are chosen without regard to zones': {
    parts: {
      'ring/voter-choice.ts chooseVoters': (real) => (hosts) =>
        real(hosts.map((host) => ({ ...host, zone: host.hostId }))),
      ...unnamed('VOTERS_NOT_SPREAD'),
    },
    focus: { ...small, sizes: [3, 1, 1], episode: 'plain' },
    seen: /no host joins/,
  },
};

for (const [name, { parts }] of Object.entries(zoneBugs)) plant(name, Object.entries(parts).map(wrapping));
