import test from 'ava';
import { cyclesIn } from './cycles.ts';
import { complaint, importsOf, nodeImportsOf, sourceFiles } from './floors.ts';

test('floors: every import points down', (t) => {
  t.deepEqual(sourceFiles().flatMap(importsOf).map(complaint).filter(Boolean), []);
});

test('floors: an import that points up or sideways is seen', (t) => {
  t.truthy(complaint({ from: 'agent/ring/layout.ts', to: 'agent/table/port.ts' }));
  t.truthy(complaint({ from: 'agent/store/lmdb.ts', to: 'agent/peer/port.ts' }));
  t.truthy(complaint({ from: 'cli/main.ts', to: 'agent/main.ts' }));
  t.falsy(complaint({ from: 'agent/table/rows/rows.ts', to: 'agent/ring/port.ts' }));
});

test('floors: proto/ and the panel run in a browser, so they import nothing of node', (t) => {
  const browser = sourceFiles().filter(
    (file) => file.startsWith('proto/') || file.startsWith('agent/panel/page/'),
  );
  t.true(browser.length > 0);
  t.deepEqual(
    browser.flatMap((file) => nodeImportsOf(file).map((name) => `${file} imports ${name}`)),
    [],
  );
});

test('cycles: no source file imports itself through others, type imports included', (t) => {
  t.deepEqual(cyclesIn(sourceFiles().flatMap(importsOf)), []);
});

test('cycles: a cycle is reported with its path, and two paths to one file are not a cycle', (t) => {
  const graph = (...edges) => edges.map(([from, to]) => ({ from, to }));
  t.deepEqual(cyclesIn(graph('ab', 'bc', 'cd', 'db')), ['b -> c -> d -> b']);
  t.deepEqual(cyclesIn(graph('ab', 'ac', 'bd', 'cd')), []);
});
