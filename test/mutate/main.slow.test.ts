import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import test from 'ava';
import { lacking, skipIf } from '../skip.ts';
import { mutantsOf } from './mutants.ts';

const mutate = (...words) =>
  spawnSync(process.execPath, ['test/mutate/main.ts', ...words], { encoding: 'utf8' });
const source = 'agent/disk/log/copies.ts';

skipIf(test, lacking('bubblewrap'))(
  'mutate: reports a kill and an uncovered mutant, and changes no source',
  async (t) => {
    const before = readFileSync(source, 'utf8');
    const mutants = await mutantsOf(source);
    const [killed, uncovered] = ['unsyncable.add(copy);', 'copies.drop(name);'].map(
      (code) => mutants.find(({ original }) => original === code).name,
    );
    const { status, stdout } = mutate(killed, uncovered, '--tests', 'test/disk/log-copies.test.ts');
    t.regex(
      stdout,
      new RegExp(`killed ${killed} .*failed sync.*uncovered ${uncovered} .*Caught 1 of 2`, 's'),
    );
    t.is(status, 1);
    t.is(readFileSync(source, 'utf8'), before);
  },
);

test('mutate: bad input gets one error', (t) => {
  for (const words of [
    [],
    ['docs'],
    [`${source}:0`],
    [source, '--sample', '0'],
    [source, '--tests', 'docs'],
  ]) {
    const { status, stderr } = mutate(...words);
    t.regex(stderr, /^error: .*\n$/);
    t.is(status, 2);
  }
});
