/**
 * Probes one kind of path, to one target after another, so the cost does not grow with their number.
 *
 *   in turn ── a probe fails ──> suspect: probed in every round ── 4 failures over 15 s ──> reported
 *      ^───────────────────────── three probes in a row without a failure ──────────────────────┘
 *
 * A probe fails only if something else works at the same moment, which rules out a slow or restarting host.
 */
import type { CheckResult } from '../../proto/finding.ts';
import { secondMs } from '../../proto/units.ts';
import type { Runtime } from './ports.ts';
import { startReconciler } from './reconciler.ts';
import { reportUnexpected } from './unexpected.ts';

/** Longer than a restart, or than a connection needs to find that it is dead. */
const sustainedMs = 15 * secondMs;
const failuresMin = 4;
/** A lossy path lets some probes through. */
const passesToClear = 3;
/** A host with more bad paths names only so many. */
const suspectsMax = 4;
const suspectPeriodMs = secondMs;

export interface Path<Target> {
  readonly name: string;
  /** Between two probes while nothing is suspect. */
  readonly periodMs: number;
  /** Those that should be reached now, in a steady order. */
  targets(): readonly Target[];
  /** Resolves with what is wrong. Undefined or an error: the path works, or the probe cannot tell. */
  probe(target: Target, signal: AbortSignal): Promise<CheckResult | undefined>;
}

export interface PathWatch {
  findings(): CheckResult[];
  stop(): Promise<void>;
}

interface Suspect {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly failures: number;
  readonly passes: number;
  readonly found: CheckResult;
}

export const startPathWatch = <Target extends string>(
  runtime: Runtime,
  path: Path<Target>,
): PathWatch & { probeNow(target: Target): void } => {
  const { name, periodMs } = path;
  const suspects = new Map<Target, Suspect>();
  // Or all hosts would probe the same one at the same time.
  let turn = Math.floor(runtime.chance.random() * 2 ** 16);

  let urgent: Target | undefined;

  const note = (target: Target, found: CheckResult | undefined): void => {
    const before = suspects.get(target);
    const lastMs = runtime.clock.monotonicMs();
    if (found && (before || suspects.size < suspectsMax)) {
      const { sinceMs = lastMs, failures = 0 } = before ?? {};
      suspects.set(target, { sinceMs, lastMs, failures: failures + 1, passes: 0, found });
    } else if (before && before.passes + 1 < passesToClear)
      suspects.set(target, { ...before, passes: before.passes + 1 });
    else suspects.delete(target);
  };

  const reconcile = async (signal: AbortSignal): Promise<number> => {
    const targets = path.targets();
    for (const target of suspects.keys()) if (!targets.includes(target)) suspects.delete(target);
    const next = urgent ?? targets[turn++ % targets.length];
    urgent = undefined;
    const probe = async (target: Target): Promise<void> =>
      note(target, await path.probe(target, signal).catch(reportUnexpected(runtime, `probe the ${name}`)));
    if (next !== undefined) await Promise.all([...new Set([...suspects.keys(), next])].map(probe));
    return suspects.size > 0 ? suspectPeriodMs : periodMs;
  };

  const { poke, stop } = startReconciler({ runtime, reconcile }, { name, periodMs, firstAfterMs: periodMs });
  return {
    probeNow(target) {
      urgent = target;
      poke();
    },
    findings() {
      const found = [...suspects].flatMap(([target, { sinceMs, lastMs, failures, found }]) =>
        failures >= failuresMin && lastMs - sinceMs >= sustainedMs && path.targets().includes(target)
          ? found
          : [],
      );
      return [...new Map(found.map((one) => [one.text, one])).values()];
    },
    stop,
  };
};
