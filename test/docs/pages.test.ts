/** The manual stays in step with the project: its links lead somewhere, and its references are current. */
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { findingSection, pageSections } from '../../agent/panel/page/manual.ts';
import { anchorOf, sidebarOf, sitePathOf } from '../../cli/packaging/manual-pages.ts';
import { findingTable } from '../../proto/finding/codes.ts';
import { generatedPages } from './main.ts';

const pages = globSync(['*.md', 'docs/**/*.md']);
const proseOf = (page) => readFileSync(page, 'utf8').replaceAll(/^ *```.*?^ *```/gms, '');

const anchorsOf = (page) => [...proseOf(page).matchAll(/^#+ (.*)/gm)].map(([, heading]) => anchorOf(heading));
const isBroken = ({ target, anchor }) =>
  !existsSync(target) || (anchor && !anchorsOf(target).includes(anchor));

const links = pages.flatMap((page) =>
  [...proseOf(page).matchAll(/\]\((?!\w+:)([^)#]*)(?:#([^)]*))?\)/g)].map(([, path, anchor]) => ({
    page,
    target: path ? join(dirname(page), path) : page,
    anchor,
  })),
);

test('docs: every link leads to a file, and to a heading if it names one', (t) => {
  t.deepEqual(links.filter(isBroken), []);
});

test('docs: every page of the panel and every finding links to a section that exists', (t) => {
  const paths = [...readFileSync('agent/panel/page/shell/routes.ts', 'utf8').matchAll(/([\w-]+)'?: async/g)];
  t.deepEqual(
    Object.keys(pageSections),
    paths.map(([, path]) => path),
  );
  const sections = [...Object.values(pageSections), ...Object.keys(findingTable).map(findingSection)];
  const panelLinks = sections
    .map((section) => section.split('#'))
    .map(([page, anchor]) => ({ target: join('docs', page), anchor }));
  t.deepEqual(panelLinks.filter(isBroken), []);
});

test("docs: the site's sidebar has every page", (t) => {
  const listed = sidebarOf('.').flatMap(({ items }) => items.map(({ link }) => link));
  t.deepEqual(
    pages.filter((page) => !listed.includes(`/${sitePathOf(page)}`)),
    ['docs/README.md'],
  );
});

test('docs: the steps that remove an installation name every unit', (t) => {
  const [, pattern] = /^rm \/etc\/systemd\/system\/(\S+)/m.exec(
    readFileSync('docs/operate/install.md', 'utf8'),
  );
  const named = execFileSync('bash', ['--norc', '-c', `echo -n ${pattern}`], { encoding: 'utf8' });
  t.deepEqual(named.split(' ').sort(), readdirSync('cli/packaging/systemd').sort());
});

test('docs: every page is linked from another one', (t) => {
  const isLinked = (wanted) => links.some(({ page, target }) => target === wanted && page !== wanted);
  t.deepEqual(
    pages.filter((page) => !isLinked(page)),
    [],
  );
});

test('docs: every source file that a page names exists', (t) => {
  const missing = (files, pattern) =>
    files.flatMap((file) =>
      (readFileSync(file, 'utf8').match(pattern) ?? [])
        .filter((path) => !existsSync(path))
        .map((path) => `${file}: ${path}`),
    );
  t.deepEqual(missing(pages, /(?<=`)(?:agent|cli|proto|test)\/[\w/.-]+\.ts(?=`)/g), []);
});

for (const [page, generate] of Object.entries(generatedPages))
  test(`docs: ${page} is what "npm run docs" generates`, (t) => t.is(readFileSync(page, 'utf8'), generate()));
