import test from 'ava';
import { countResults } from './results.ts';

test('conformance: the listed tests of a class that skipped itself each count as skipped, and fail the run', (t) => {
  const results = [
    ['A.one[id-1,smoke]', 'success'],
    ['setUpClass (B)', 'skip'],
  ];
  t.deepEqual(countResults(results, ['A.one[id-1]', 'B.one[id-2]', 'B.two[id-3]']), {
    isPassed: false,
    lines: ['skipped B.one', 'skipped B.two', 'tempest: 1 passed, 0 failed, 2 skipped'],
  });
  t.like(countResults(results, []), {
    isPassed: true,
    lines: ['skipped setUpClass (B)', 'tempest: 1 passed, 0 failed, 1 skipped'],
  });
});

test('conformance: a failed clean-up, an unfinished test and a run of no tests are not passes', (t) => {
  for (const other of [
    ['tearDownClass (A)', 'fail'],
    ['A.two', 'inprogress'],
  ])
    t.false(countResults([['A.one', 'success'], other], []).isPassed);
  t.false(countResults([], []).isPassed);
});
