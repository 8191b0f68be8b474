import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { runConfined } from '../../agent/base/run-confined.ts';
import { MiB } from '../../proto/units.ts';

const run = async (t, command: string[], limits = {}) => {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-confined-'));
  t.teardown(() => rm(folder, { recursive: true }));
  for (const name of ['given', 'other']) await writeFile(join(folder, name), name, { mode: 0o600 });
  const defaults = { timeoutMs: 120_000, memoryBytes: 64 * MiB, fileBytes: MiB };
  return {
    folder,
    ...(await runConfined(command, { folder, files: ['given'], ...defaults, ...limits }, text)),
  };
};

test('a confined tool is not root, and can use only the files that it was given', async (t) => {
  const { folder, output } = await run(t, ['sh', '-c', 'id -u; cat given other; echo ! >> given']);
  t.regex(output, process.getuid?.() === 0 ? /^[1-9]\d*\ngiven$/ : /^[1-9]\d*\ngiven/);
  t.is(await readFile(join(folder, 'given'), 'utf8'), 'given!\n');
});

test('a confined tool ends at its limits on time, file size and memory', async (t) => {
  t.like(await run(t, ['sleep', '600'], { timeoutMs: 50 }), { status: 'time' });
  t.like(await run(t, ['dd', 'if=/dev/zero', 'of=given', 'bs=1M', 'count=2']), { status: 'size' });
  const { stderr } = await run(t, ['dd', 'if=/dev/zero', 'of=given', 'bs=100M', 'count=1']);
  t.regex(stderr, /memory exhausted/);
});

test('an abort kills a confined tool', async (t) => {
  await t.throwsAsync(run(t, ['sleep', '600'], { signal: AbortSignal.timeout(200) }), {
    name: 'TimeoutError',
  });
});
