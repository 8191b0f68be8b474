import test from 'ava';
import { changeRoundsMax } from '../../agent/table/limits.ts';
import { digest } from '../../agent/table/storage/keys.ts';
import { changeIdBytes, unwrapValue, wrapValue } from '../../agent/table/storage/row.ts';
import { registerCopier } from '../../agent/table/wide/copy-row.ts';
import { bytes, text } from '../register/make.ts';
import { openOwners } from './owner-rig.ts';

const [deleted, live] = [null, bytes('new')].map((row) => wrapValue(Buffer.alloc(changeIdBytes), row));
const done = (value) => ({ kind: 'done', value, lineage: [] });
const stale = (value) => ({ ...done(value), kind: 'stale' });
const copy = async (outcomes, sources) => {
  const sets = [];
  const lead = async ({ set }) => {
    if (set) sets.push([set.expected, text(unwrapValue(set.value))]);
    return outcomes.shift();
  };
  await registerCopier({ ...openOwners()[0], lead }, 't', bytes)('p', 'r', async () => sources.shift());
  return sets;
};

test('copy row: a copy replaces only the empty value that it read, and asks its source again after a loss', async (t) => {
  const first = [null, 'a'];
  t.deepEqual(await copy([done(live)], ['a']), []);
  t.deepEqual(await copy([done(null), stale(live)], ['a', 'b']), [first]);
  t.deepEqual(await copy([done(null), stale(deleted)], ['a']), [first]);
  t.deepEqual(await copy([done(null), stale(deleted), done(live)], ['a', 'b']), [
    first,
    [digest(deleted), 'b'],
  ]);
});

test('copy row: a record that keeps changing is given up', async (t) => {
  const always = (item) => Array(changeRoundsMax + 1).fill(item);
  await t.throwsAsync(copy(always(stale(deleted)), always('a')), { code: 'CONTENDED' });
});
