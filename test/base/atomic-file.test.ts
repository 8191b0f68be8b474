import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import {
  fillFileAtomic,
  removeDrafts,
  writeFileAtomic,
  writeFileAtomicSync,
} from '../../agent/base/atomic-file.ts';
import { isDiskFull } from '../../agent/base/disk-full.ts';
import { diskOf, mountTest } from '../small-disk.ts';

const folderFor = (t) => {
  const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'shoal-atomic-')));
  t.teardown(() => fs.rmSync(folder, { recursive: true }));
  return folder;
};
const textsIn = (folder) =>
  Object.fromEntries(
    fs.readdirSync(folder).map((name) => [name, fs.readFileSync(join(folder, name), 'utf8')]),
  );

test('durable files: bytes are synced before their name, and each changed folder afterwards', (t) => {
  const steps = {
    "await path.makeFolder('a/b')": 'mkdir a, mkdir a/b, fsync a, fsync .',
    "await path.makeFolder('a/b/')": 'fsync a',
    "path.makeFolderSync('c/d')": 'mkdir c, mkdir c/d, fsync c, fsync .',
    "await file.writeFileAtomic('a/f', 'x')": 'fsync a/f.tmp, rename a/f, fsync a',
    "file.writeFileAtomicSync('a/f', 'y')": 'fsync a/f.tmp, rename a/f, fsync a',
    "file.writeFileAtomicSync('a/g', 'y', { isNew: true })":
      'fsync a/g.tmp, link a/g, unlink a/g.tmp, fsync a',
    "await path.movePath('a/f', 'c/f')": 'fsync a/f, rename c/f, fsync c, fsync a',
    "await path.removePath('c/f'); await path.removePath('no/f')": 'unlink c/f, fsync c',
    "store.openKeyValue({ directory: 'rows' })": 'mkdir rows, fsync ., fsync rows/data.mdb, fsync rows',
  };
  const modules = { file: 'base/atomic-file', path: 'base/durable-path', store: 'store/lmdb-key-value' };
  const imports = Object.entries(modules).map(
    ([name, path]) => `import * as ${name} from '${import.meta.resolve(`../../agent/${path}.ts`)}'`,
  );
  const cwd = folderFor(t);
  const trace = ['-fyz', '--seccomp-bpf', '-o', 'trace', '-e', 'trace=fsync,/^(mkdir|rename|link|unlink)'];
  const script = [...imports, ...Object.keys(steps)].join(';');
  execFileSync('strace', [...trace, process.execPath, '--input-type=module', '-e', script], {
    cwd,
    env: { PATH: process.env.PATH },
  });
  const calls = fs
    .readFileSync(join(cwd, 'trace'), 'utf8')
    .replaceAll(`${cwd}/`, '')
    .replaceAll(cwd, '.')
    .replace(/\.[\w-]{36}/g, '')
    .matchAll(/ (fsync|mkdir|rename|link|unlink)\w*\(.*["<]([\w./]+)[">]/g);
  t.deepEqual(
    Array.from(calls, ([, call, path]) => `${call} ${path}`),
    Object.values(steps).flatMap((step) => step.split(', ')),
  );
});

for (const write of [writeFileAtomic, writeFileAtomicSync]) {
  test(`${write.name}: a link is replaced by a file of the given mode, and a pipe is refused`, async (t) => {
    const folder = folderFor(t);
    const [link, target, pipe] = ['link', 'target', 'pipe'].map((name) => join(folder, name));
    fs.writeFileSync(target, 'old');
    fs.symlinkSync(target, link);
    await write(link, 'new', { mode: 0o600 });
    t.deepEqual(textsIn(folder), { link: 'new', target: 'old' });
    t.is(fs.lstatSync(link).mode & 0o777, 0o600);
    execFileSync('mkfifo', [pipe]);
    await t.throwsAsync(async () => write(pipe, 'new'), { message: /device, pipe or socket/ });
    t.true(fs.statSync(pipe).isFIFO());
  });

  mountTest(`${write.name}: a full disk keeps the old file, and no draft`, async (t) => {
    await using disk = await diskOf(1);
    await write(join(disk.path, 'file'), 'old');
    t.true(
      isDiskFull(await t.throwsAsync(async () => write(join(disk.path, 'file'), Buffer.alloc(2 ** 21)))),
    );
    t.deepEqual(textsIn(disk.path), { file: 'old' });
  });
}

test('durable files: of two writers, the last to finish wins whole', async (t) => {
  const folder = folderFor(t);
  await fillFileAtomic(join(folder, 'file'), async (file) => {
    await file.writeFile('sl');
    await writeFileAtomic(join(folder, 'file'), 'the quick one');
    await file.writeFile('ow');
  });
  t.deepEqual(textsIn(folder), { file: 'slow' });
});

test('durable files: drafts that a crash left are removed, but not recent ones or other files', async (t) => {
  const folder = folderFor(t);
  const [old, recent] = ['old', 'recent'].map((name) => `${name}.${crypto.randomUUID()}.tmp`);
  for (const name of [old, recent, 'notes.tmp', 'large.partial'])
    fs.writeFileSync(join(folder, name), 'left');
  for (const name of [old, 'notes.tmp']) fs.utimesSync(join(folder, name), 1, 1);
  await removeDrafts(folder, 2_000);
  await fillFileAtomic(join(folder, 'large'), (file) => file.writeFile('x'), {
    draft: join(folder, 'large.partial'),
  });
  t.deepEqual(textsIn(folder), { large: 'x', 'notes.tmp': 'left', [recent]: 'left' });
});
