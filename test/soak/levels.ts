/** What must return to its level when all that the soak has created is deleted, and how closely. */
import { collectAgeMs, collectEveryMs } from '../../agent/table/limits.ts';

export interface Sample {
  readonly atMs: number;
  /** `empty`: the cloud has no resources. `rest`: a round's resources are deleted, and the guests run on. */
  readonly phase: 'empty' | 'rest' | 'load';
  /** By gauge, one value for each host. Null while its agent is down. */
  readonly hosts: Record<string, (number | null)[]>;
  /** Since the sample before: the cores that the soak used, and the share of the time in which some process waited for one. */
  readonly cores: number;
  readonly cpuPressure: number;
}

interface Gauge {
  readonly title: string;
  readonly unit?: string;
  /** The level is that of the first rest from this time on. Default: that of the empty cloud. */
  readonly warmUpMs?: number;
  /** It is judged only if the run goes on for so long after its first rest. */
  readonly needsMs?: number;
  /** A host may end with `times` the highest host's level, plus `slack`. */
  readonly times?: number;
  readonly slack?: number;
  /** Shown beside a failure. It excuses nothing. */
  readonly hint?: string;
}

/** A deleted register waits one period to be noted, then its age, and one more period if it misses a look. The third is for faults. */
export const overdueMs = collectAgeMs + 3 * collectEveryMs;

/** For one host. Given all its deleted rows, it counts those that it was also given `overdueMs` ago. */
export const overdueCounter = () => {
  let since = new Map<string, number>();
  return (deleted: readonly string[], nowMs: number): number => {
    since = new Map(deleted.map((row) => [row, since.get(row) ?? nowMs]));
    return [...since.values()].filter((atMs) => nowMs - atMs >= overdueMs).length;
  };
};

export const gauges: Record<string, Gauge> = {
  memory: { title: 'Agent memory', unit: 'MiB', warmUpMs: 0, times: 1.5 },
  files: { title: 'Open files', warmUpMs: 0, slack: 20 },
  // First use creates some 30 for good, such as the default security group and the hosts' leases.
  rows: { title: 'Live rows', slack: 50 },
  overdue: { title: 'Overdue deleted rows', needsMs: overdueMs },
  chunks: {
    title: 'Chunks on disk',
    unit: 'MiB',
    slack: 8,
    hint: 'Collection was ordered, and orphaned references have had their time.',
  },
  // The store keeps some unused pages, and the journal is kept for 90 days.
  disk: { title: 'Other disk use', unit: 'MiB', warmUpMs: 0, slack: 64 },
  helpers: { title: 'Guests and helper processes' },
  namespaces: { title: 'Network namespaces' },
  links: { title: 'Network links' },
  rules: { title: 'Firewall objects' },
};

export type Level = ReturnType<typeof judgeLevels>[number];

/** Judges the last sample. Guests move between hosts, so the highest host is compared with the highest. */
export const judgeLevels = (samples: readonly Sample[]) =>
  Object.entries(gauges).map(([name, { title, warmUpMs, needsMs, times = 1, slack = 0 }]) => {
    // Only a rest that a round has followed can show growth.
    const rests = samples.filter(({ phase }) => phase === 'rest').slice(0, -1);
    const base = warmUpMs === undefined ? samples[0] : rests.find(({ atMs }) => atMs >= warmUpMs);
    const last = samples.at(-1);
    const end = Math.max(...last.hosts[name]);
    const isLongEnough = !needsMs || rests.some(({ atMs }) => last.atMs - atMs >= needsMs);
    if (!base || !isLongEnough) return { name, title, end, verdict: 'not judged' as const };
    const level = Math.max(...base.hosts[name]);
    const limit = level * times + slack;
    return {
      name,
      title,
      level,
      limit,
      end,
      verdict: end <= limit ? ('returned' as const) : ('too high' as const),
    };
  });
