/** The tours of the architecture page name files that exist. */
import { existsSync, readFileSync } from 'node:fs';
import test from 'ava';

const tours = readFileSync('docs/ARCHITECTURE.md', 'utf8')
  .split(/^#+ /m)
  .filter((section) => section.startsWith('The files of '))
  .map((section) => ({
    title: section.split('\n')[0],
    files: [...section.matchAll(/^- (\S+)/gm)].map(([, path]) => path.replaceAll('`', '')),
  }));

test('docs: the architecture page has both tours', (t) =>
  t.deepEqual(
    tours.filter(({ files }) => files.length > 0).map(({ title }) => title),
    ['The files of an upload', 'The files of a new server'],
  ));

for (const { title, files } of tours)
  test(`docs: each line of "${title}" begins with a file that exists, and no file has two`, (t) =>
    t.deepEqual(files, [...new Set(files)].filter(existsSync)));
