import test from 'ava';
import { changeRoundsMax, combinedBytesMax, combinedChangesMax } from '../../agent/table/limits.ts';
import { openJointChanges, seenOf } from '../../agent/table/registers/joint-change.ts';
import { changeIdOf } from '../../agent/table/storage/row.ts';
import { bytes, text } from '../register/make.ts';
import { failing, openOwners } from './owner-rig.ts';

const open = (losses) => {
  const [{ chance, findPlace }] = openOwners();
  const [runs, heard] = [[], []];
  const lead = async (run) =>
    runs.push(run) > losses ? { kind: 'done', value: run.set.value } : { kind: 'stale', value: null };
  const joint = openJointChanges({ chance, lead }, { encode: bytes, decode: text });
  const caller = (next) => ({
    next,
    resolve: (row) => heard.push(row),
    reject: ({ code }) => heard.push(code),
  });
  const make = (seen, ...nexts) =>
    joint.make({ place: findPlace('t', 'p'), sortKey: 'r' }, nexts.map(caller), seen);
  return { runs, heard, make, many: joint.many };
};
const append = (row = '') => `${row}x`;

test('joint rounds: each caller hears its own result once, and the next change names the last', async (t) => {
  const { runs, heard, make } = open(1);
  const seen = await make(seenOf(null, false), append, failing('CONFLICT'), append);
  t.false(seen.isChosen);
  await make(seen, append);
  t.deepEqual(heard, ['x', 'CONFLICT', 'xx', 'xxx']);
  t.deepEqual(
    runs.map(({ isLoser }) => isLoser),
    [false, true, false],
  );
  t.deepEqual(
    runs.map(({ set }) => set.replaces),
    [null, null, changeIdOf(seen.value)],
  );
});

test('joint rounds: a change that always loses is given up, and no caller hears a result', async (t) => {
  const { runs, heard, make } = open(changeRoundsMax);
  await t.throwsAsync(make(seenOf(null, false), append), { code: 'CONTENDED' });
  t.deepEqual([runs.length, heard], [changeRoundsMax, []]);
});

test('joint rounds: a larger row serves fewer callers, but at least one', (t) => {
  const values = [null, { length: combinedBytesMax / 2 }, { length: combinedBytesMax + 1 }];
  t.deepEqual(
    values.map((value) => open(0).many({ value })),
    [combinedChangesMax, 2, 1],
  );
});
