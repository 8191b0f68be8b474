import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import test from 'ava';
import { missingMembers } from './members.ts';

test('no fake lacks a member of the real thing', (t) => {
  t.deepEqual(missingMembers(resolve('test/conform/tsconfig.json')), []);
});

test('a missing member is found also behind a function, a promise and a mismatch of types', (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'members-'));
  const files = {
    'tsconfig.json': JSON.stringify({ compilerOptions: { lib: ['es2015'], types: [] } }),
    'real.ts': `
      interface Kernel { apply(): void; clear(): void; audit?(): void; name: string }
      export interface System { count: number; stop(): void; read(): { size: number }; open(): Promise<Kernel | undefined> }`,
    'fake.ts': `
      import type { System } from './real';
      const open = async () => ({ apply() {} });
      export const fake: System = { count: 'wrong', read: () => ({}), open };`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder.path, name), text);
  t.deepEqual(
    missingMembers(join(folder.path, 'tsconfig.json')).map((line) => line.split(': ')[1]),
    ['System.stop', 'System.open().clear', 'System.open().name'],
  );
});
