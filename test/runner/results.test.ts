import { appendFileSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { openResults } from './results.ts';

const result = (file, outcome) => ({ file, tests: [{ title: 'it', outcome }] });

test('a resumed run keeps only whole passes, and a pass after a failure stays a failure', (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-results-'));
  const path = join(folder.path, 'results');
  for (const outcome of ['passed', 'failed', 'skipped']) openResults(path).add(result(outcome, outcome));
  appendFileSync(path, '\n{"file":"cut off');
  t.deepEqual(openResults(path).passes, [result('passed', 'passed')]);

  openResults(path).add(result('failed', 'passed'));
  const { passes, judge } = openResults(path);
  t.deepEqual(
    passes.map(judge).map(({ tests }) => tests.at(-1)),
    [
      { title: 'it', outcome: 'passed' },
      { title: 'Passed only on a retry: it', outcome: 'failed' },
    ],
  );
});
