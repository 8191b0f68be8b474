import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { openCaCopies } from '../../agent/http/tls/ca-copies.ts';

test('CA copies: they follow the CA, unless they were edited, deleted or replaced with a link', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-ca-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const path = (name) => join(directory, name);
  const texts = () => ['kept', 'edited', 'target'].map((name) => readFileSync(path(name), 'utf8'));
  for (const name of ['deleted', 'link', 'edited', 'kept'])
    await openCaCopies(directory).add(path(name), 'old');
  for (const name of ['kept', 'target']) writeFileSync(path(name), 'old');
  writeFileSync(path('edited'), 'own');
  symlinkSync(path('target'), path('link'));
  for (const ca of ['old and new', 'new']) {
    await openCaCopies(directory).update(ca);
    t.deepEqual(texts(), [ca, 'own', 'old']);
  }
  writeFileSync(path('ca-copies.json'), '[1');
  await t.notThrowsAsync(openCaCopies(directory).update('newer'));
});
