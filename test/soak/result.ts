/** What a soak has found so far, and its verdict. */
import type { Violation } from '../chaos/check.ts';
import type { Level, Sample } from './levels.ts';
import type { SoakOptions } from './options.ts';

export type Result = ReturnType<typeof newResult>;

export const newResult = (options: SoakOptions) => ({
  options,
  startedAt: new Date(),
  state: 'running' as 'running' | 'interrupted' | 'ended',
  /** These three cover the rounds that were checked. */
  rounds: [] as { fromMs: number; toMs: number; healedMs?: number }[],
  acknowledged: new Map<string, number>(),
  faults: new Map<string, number>(),
  violations: [] as Violation[],
  samples: [] as Sample[],
  levels: [] as Level[],
});

export const verdictOf = ({ state, violations, levels }: Result): { status: number; text: string } => {
  const named = (wanted: Level['verdict']): string =>
    levels
      .filter(({ verdict }) => verdict === wanted)
      .map(({ title }) => title.toLowerCase())
      .join(', ');
  const [high, open] = [named('too high'), named('not judged')];
  const isFailed = violations.length > 0 || high !== '';
  const head = { running: 'Running', interrupted: 'Interrupted', ended: isFailed ? 'Failed' : 'Passed' }[
    state
  ];
  const parts = [
    `${violations.length} violation${violations.length === 1 ? '' : 's'}`,
    high && `not back at their level: ${high}`,
    open && `too short to judge ${open}`,
    state !== 'ended' && 'the last round and the levels are unchecked',
  ];
  return {
    status: isFailed ? 1 : state === 'ended' ? 0 : 130,
    text: `${head}: ${parts.filter(Boolean).join('; ')}`,
  };
};
