import test from 'ava';
import { openSearch } from './search.ts';

/** Searches a model of a file with two tests. `behave` gives a trial's failure, or the mutants that it reaches. */
const searchIn = async (names, behave) => {
  const broken = [];
  let trials = 0;
  const run = async ({ title }, active) => {
    trials += 1;
    const trial = { reached: names, gapSeconds: 0, ...behave(active, title, trials) };
    return { ...trial, passed: trial.failure ? [] : ['first', 'second'] };
  };
  const search = openSearch(run, { onVerdict() {}, onBroken: (file) => broken.push(file) });
  await search.tryFile('file');
  const verdicts = [...search.verdicts].map(
    ([name, { outcome, title = 'file' }]) => `${name} ${outcome} ${title}`,
  );
  return { verdicts: verdicts.sort(), broken, trials };
};

const cases = {
  'each kill names its mutant and its test': [
    (active, title) =>
      active.includes('a') && title !== 'second'
        ? { failure: 'first' }
        : active.includes('c') && title !== 'first' && { failure: 'second' },
    ['a killed first', 'c killed second'],
  ],
  'mutants that fail only together survive': [(active) => active.length > 1 && { failure: 'first' }, []],
  'a failure that does not repeat kills nothing': [
    (_active, _title, trial) => trial === 2 && { failure: 'first' },
    [],
  ],
  'a test that fails without the rest of its file blames no other mutant': [
    (active, title) => (title || active.includes('b')) && { failure: 'second' },
    ['b killed file'],
  ],
  'a mutant that another hides is tried without it': [
    (active) => (active.includes('a') ? { reached: ['a'] } : active.includes('b') && { failure: 'first' }),
    ['b killed first'],
  ],
  'a mutant that does not load is invalid': [
    (active) => active.includes('b') && { failure: 'Uncaught exception' },
    ['b invalid first'],
  ],
};
for (const [title, [behave, verdicts]] of Object.entries(cases))
  test(`mutation search: ${title}`, async (t) => {
    t.deepEqual((await searchIn(['a', 'b', 'c'], behave)).verdicts, verdicts);
  });

test('mutation search: a file that fails without a mutant kills nothing', async (t) => {
  t.deepEqual(await searchIn(['a'], () => ({ failure: 'first' })), {
    verdicts: [],
    broken: ['file'],
    trials: 1,
  });
});

test('mutation search: all survivors share one run of a file', async (t) => {
  t.deepEqual(await searchIn([...'abcdefgh'], () => ({})), { verdicts: [], broken: [], trials: 2 });
});
