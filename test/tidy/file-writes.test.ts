import { globSync, readFileSync } from 'node:fs';
import test from 'ava';
import { exceptions, writesIn } from './file-writes.ts';

test('file writes: the agent and the CLI write files in the one durable way, or say why not', (t) => {
  const counts = globSync('{agent,cli}/**/*.{ts,js}')
    .filter((file) => !file.startsWith('cli/packaging/'))
    .map((file) => [file, writesIn(readFileSync(file, 'utf8')).length]);
  t.deepEqual(
    Object.fromEntries(counts.filter(([, count]) => count > 0)),
    Object.assign({}, ...Object.values(exceptions)),
    'use agent/base/atomic-file.ts and durable-path.ts, or update test/tidy/file-writes.ts',
  );
});

test('file writes: aliases, wrappers, unknown flags and whole-module imports are seen, and reads are not', (t) => {
  const using = (names, code) => writesIn(`import { ${names} } from 'node:fs';\n${code}`);
  t.deepEqual(using('writeFileSync as save', 'save(a, b); save(c, d);'), ['writeFile', 'writeFile']);
  t.deepEqual(using('rename', 'promisify(rename);'), ['rename']);
  for (const flags of ["'w'", "'r+'", 'given', 'constants.O_RDONLY | constants.O_CREAT'])
    t.deepEqual(using('open', `open(join(a, 'r'), ${flags});`), ['open']);
  t.deepEqual(using('open, readFile', "open(join(a, b)); open(a, 'r'); vault.open(a, b); readFile(a);"), []);
  for (const code of ["import fs from 'node:fs';", "await import('node:fs/promises');"])
    t.deepEqual(writesIn(code), ['fs']);
});
