/**
 * Finds a test that kills each mutant. Most pairs of a mutant and a test file pass, so a file runs with all the mutants
 * that it covers at once. A failure is narrowed to one test, and then by bisection to single mutants.
 */
import type { RunTrial, Target, Trial } from './trial.ts';

export interface Verdict extends Target {
  readonly outcome: 'killed' | 'timeout' | 'invalid';
}

export interface SearchEvents {
  onVerdict(name: string, verdict: Verdict): void;
  /** The file fails without a mutant, and so proves nothing. */
  onBroken(file: string, failure: string): void;
}

const controlSecondsMax = 120;
const timeoutSeconds = (control: Trial): number => 4 + 3 * control.gapSeconds;
const noTest = 'no test has this title';

const halvesOf = (names: readonly string[]): string[][] =>
  [names.slice(0, names.length >> 1), names.slice(names.length >> 1)].filter((half) => half.length > 0);

export const openSearch = (run: RunTrial, events: SearchEvents) => {
  const verdicts = new Map<string, Verdict>();
  const covered = new Set<string>();
  const hasPassedOnce = new Set<string>();
  const controls = new Map<string, Trial>();
  const isAlive = (name: string): boolean => !verdicts.has(name);

  const controlOf = async (target: Target): Promise<Trial> => {
    const key = JSON.stringify(target);
    if (!controls.has(key)) controls.set(key, await run(target, [], controlSecondsMax));
    return controls.get(key);
  };

  const attempt = async (target: Target, group: readonly string[]): Promise<Trial> => {
    const trial = await run(target, group, timeoutSeconds(await controlOf(target)));
    const reached = trial.reached.filter((name) => group.includes(name));
    if (!trial.failure) for (const name of reached) hasPassedOnce.add(name);
    return { ...trial, reached };
  };

  const decide = async (name: string, target: Target, { failure, passed }: Trial): Promise<void> => {
    const hasLoaded =
      passed.length > 0 ||
      failure !== 'Uncaught exception' ||
      !(await run({ file: target.file, title: noTest }, [name], controlSecondsMax)).failure;
    const kill = failure === 'timeout' ? 'timeout' : 'killed';
    verdicts.set(name, { ...target, outcome: hasLoaded ? kill : 'invalid' });
    events.onVerdict(name, verdicts.get(name));
  };

  /** A mutant that has never passed a test is a likely cause, and is tried alone. */
  const bisect = async (target: Target, suspects: readonly string[]): Promise<void> => {
    const likely = suspects.filter((name) => !hasPassedOnce.has(name)).map((name) => [name]);
    const others = suspects.filter((name) => hasPassedOnce.has(name));
    for (const group of [...likely, ...halvesOf(others)]) {
      const trial = await attempt(target, group);
      if (!trial.failure || trial.reached.length === 0) continue;
      if (group.length === 1) await decide(group[0], target, trial);
      else await bisect(target, trial.reached);
      if (!group.every(isAlive) && !likely.slice(0, -1).includes(group)) return;
    }
  };

  /** A test may depend on earlier ones, or be gone. Then it cannot stand for its file. */
  const tryTest = async (target: Target, suspects: readonly string[]): Promise<void> => {
    const { failure, reached } = await controlOf(target);
    if (!failure)
      await bisect(
        target,
        suspects.filter((name) => reached.includes(name)),
      );
  };

  const tryGroup = async (file: string, group: readonly string[]): Promise<void> => {
    if (group.length === 0) return;
    const { failure, passed, reached } = await attempt({ file }, group);
    if (reached.length === 0) return;
    // One mutant can keep the code of another from running.
    if (!failure)
      return tryGroup(
        file,
        group.filter((name) => !reached.includes(name)),
      );

    const titles = (await controlOf({ file })).passed;
    const title = titles.includes(failure) ? failure : titles.find((each) => !passed.includes(each));
    if (title) await tryTest({ file, title }, reached.toReversed());
    if (group.every(isAlive) && group.length === 1) return bisect({ file }, group);
    const next = group.every(isAlive) ? halvesOf(group) : [group.filter(isAlive)];
    for (const part of next) await tryGroup(file, part);
  };

  return {
    verdicts,
    covered,
    tryTest,
    async tryFile(file: string): Promise<void> {
      const { failure, reached } = await controlOf({ file });
      if (failure) return events.onBroken(file, failure);
      for (const name of reached) covered.add(name);
      await tryGroup(file, reached.filter(isAlive));
    },
  };
};
