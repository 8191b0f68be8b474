/** "Could not read" must not become an answer. Clean-up whose result nobody uses is written `.catch(() => {})`. */
import { globSync, readFileSync } from 'node:fs';
import test from 'ava';

/** A catch that gives one value for every error, and `existsSync`, which gives false for every error. */
const blanket = /\.catch\(\s*\(\) => (undefined|null|true|false|0|''|\[\]),?\s*\)|\bexistsSync\(/g;

/** By module. What remains is clean-up, decides nothing, or errs on the safe side. Lower a number when you can. */
const allowed = {
  backup: 5,
  base: 9,
  chunk: 23,
  cluster: 14,
  compose: 5,
  compute: 7,
  disk: 4,
  fabric: 4,
  hypervisor: 44,
  identity: 4,
  image: 1,
  membership: 1,
  object: 6,
  outbound: 1,
  rewind: 1,
  volume: 2,
};

test('dropped errors: no module gains a place that takes every error for an answer', (t) => {
  const found = globSync('agent/**/*.ts')
    .filter((file) => !file.startsWith('agent/panel/'))
    .flatMap((file) => (readFileSync(file, 'utf8').match(blanket) ?? []).map(() => file.split('/')[1]));
  const counts = [...Map.groupBy(found, String)].map(([module, { length }]) => [module, length]);
  t.deepEqual(
    counts.filter(([module, count]) => count > (allowed[module] ?? 0)),
    [],
    'name the errors that you expect: see agent/base/absent.ts and agent/runtime/unexpected.ts',
  );
});

test('dropped errors: a blanket catch is seen, and one that looks at the error is not', (t) => {
  for (const code of ['a.catch(() => [])', "a.catch(\n  () => '',\n)", 'existsSync(a)'])
    t.truthy(code.match(blanket));
  for (const code of ['a.catch(() => {})', 'a.catch(unlessAbsent)']) t.falsy(code.match(blanket));
});
