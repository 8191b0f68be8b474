/** The manual's Markdown as the site's generator needs it: in one folder, with a sidebar, and with no link that leaves it. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** As GitHub derives it from a heading, so that one link works in both places. */
export const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');

const index = 'docs/README.md';
const linkPattern = /(?<=\]\()(?!\w+:)[^)#\s]+/g;

/** Where a file of the checkout lies on the site. A source file gets `.txt`, so that a browser shows it and never runs it. */
export const sitePathOf = (file: string): string => {
  if (file === index) return 'index.md';
  const path = file.startsWith('docs/') ? relative('docs', file) : join('project', file);
  return /\.(md|png|json)$/.test(path) ? path : `${path}.txt`;
};

/** All pages, and the other files that they link to, by their path on the site. */
export const manualFiles = (root: string): Map<string, string | Buffer> => {
  const files = new Map<string, string | Buffer>();
  for (const page of globSync(['*.md', 'docs/**/*.md'], { cwd: root })) {
    const relink = (link: string): string => {
      const target = join(dirname(page), link);
      if (!existsSync(join(root, target))) return link;
      if (!target.endsWith('.md')) files.set(sitePathOf(target), readFileSync(join(root, target)));
      return `./${relative(dirname(sitePathOf(page)), sitePathOf(target))}`;
    };
    const text = readFileSync(join(root, page), 'utf8');
    files.set(sitePathOf(page), text.replaceAll(/^<!--.*-->$/gm, '').replaceAll(linkPattern, relink));
  }
  return files;
};

interface SidebarGroup {
  readonly text: string;
  readonly collapsed: boolean;
  readonly items: readonly { readonly text: string; readonly link: string }[];
}

/** The sections of the manual's index, and then the design notes. A page stands under its own title, and only once. */
export const sidebarOf = (root: string): SidebarGroup[] => {
  const read = (page: string): string => readFileSync(join(root, page), 'utf8');
  const listed = new Set<string>();
  const group = (text: string, pages: readonly string[]): SidebarGroup => ({
    text,
    collapsed: listed.size > 0,
    items: pages
      .filter((page) => !listed.has(page) && listed.add(page))
      .map((page) => ({ text: /^# (.*)/m.exec(read(page))?.[1] ?? page, link: `/${sitePathOf(page)}` })),
  });
  const [, ...sections] = read(index).split(/^## /m);
  return [
    ...sections.map((section) =>
      group(
        section.slice(0, section.indexOf('\n')),
        (section.match(linkPattern) ?? []).map((link) => join('docs', link)),
      ),
    ),
    group('Design notes', globSync('docs/design/*.md', { cwd: root }).sort()),
  ];
};
