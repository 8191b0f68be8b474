/** The results of `test:full` for one state of the source tree, stored so that an interrupted run resumes. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { type FileResult, hasFailed } from './batch.ts';

export const git = (...words: string[]): string =>
  execFileSync('git', words, { encoding: 'utf8', stdio: 'pipe' }).trim();

/** The commit, and a hash of the uncommitted changes if there are any. Recording costs is no change. */
export const treeName = (): string => {
  const commit = git('rev-parse', '--short=12', 'HEAD');
  const changed = [
    ...git('diff', '-z', '--name-only', '--no-renames', 'HEAD', '--', ':!test/runner/costs.json').split('\0'),
    ...git('ls-files', '-z', '--others', '--exclude-standard').split('\0'),
  ].filter(Boolean);
  const hash = createHash('sha256');
  for (const file of changed) {
    hash.update(`${file}\0`);
    if (statSync(file, { throwIfNoEntry: false })?.isFile()) hash.update(readFileSync(file));
  }
  return changed.length === 0 ? commit : `${commit}-${hash.digest('hex').slice(0, 8)}`;
};

const parseLine = (line: string): FileResult[] => {
  try {
    return [JSON.parse(line)];
  } catch {
    // The run was killed while it wrote this line.
    return [];
  }
};

export const openResults = (path: string) => {
  mkdirSync(dirname(path), { recursive: true });
  const earlier = readFileSync(path, { encoding: 'utf8', flag: 'a+' }).split('\n').flatMap(parseLine);
  return {
    /** The files that need not run again. A file with skips does, because the machine may have changed. */
    passes: earlier.filter(({ tests }) => tests.every(({ outcome }) => outcome === 'passed')),
    add: (result: FileResult): void => appendFileSync(path, `\n${JSON.stringify(result)}`),
    /** A pass after a failure of the same code is a flaky test, and so a failure. */
    judge(result: FileResult): FileResult {
      const first = earlier.find((each) => each.file === result.file && hasFailed(each));
      if (!first || hasFailed(result)) return result;
      const flaky = first.tests
        .filter(({ outcome }) => outcome === 'failed')
        .map((test) => ({ ...test, title: `Passed only on a retry: ${test.title}` }));
      return { ...result, tests: [...result.tests, ...flaky] };
    },
  };
};
