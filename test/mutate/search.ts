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
/** A bisection only needs a hint: its last step runs one mutant with the full timeout. */
const hintSeconds = (control: Trial): number => 1 + 2 * control.gapSeconds;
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
    const limitOf = target.title && group.length > 1 ? hintSeconds : timeoutSeconds;
    const trial = await run(target, group, limitOf(await controlOf(target)));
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

  /** Resolves with the mutants that may have caused a failure, or with none. */
  const suspectsAmong = async (target: Target, group: readonly string[]): Promise<readonly string[]> => {
    const trial = await attempt(target, group);
    if (!trial.failure || trial.reached.length === 0) return [];
    if (group.length === 1) await decide(group[0], target, trial);
    return group.filter((name) => trial.reached.includes(name));
  };

  /** Finds one cause of a failure. The likely ones come first, so the first part is the smaller. */
  const bisect = async (target: Target, suspects: readonly string[]): Promise<void> => {
    if (suspects.length === 0) return;
    const unproven = suspects.filter((name) => !hasPassedOnce.has(name));
    const likely = unproven.length > 0 ? unproven : suspects;
    const part = likely.slice(0, Math.max(1, Math.floor(likely.length / 3)));
    const failing = await suspectsAmong(target, part);
    await bisect(
      target,
      failing.length > 0 ? failing.filter(isAlive) : suspects.filter((name) => !part.includes(name)),
    );
  };

  /** A test may depend on earlier ones, or be gone. Then it cannot stand for its file. */
  const tryTest = async (target: Target, suspects: readonly string[]): Promise<void> => {
    const { failure, reached } = await controlOf(target);
    let left = failure ? [] : suspects.filter((name) => reached.includes(name));
    while (left.length > 0) {
      await bisect(target, left);
      if (left.every(isAlive) || !left.some(isAlive)) return;
      left = (await suspectsAmong(target, left.filter(isAlive))).filter(isAlive);
    }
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
