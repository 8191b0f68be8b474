/** The manual's site. `cli/packaging/build-manual.ts` runs VitePress with this on a copy of the pages. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { UserConfig } from 'vitepress';
import { anchorOf, sidebarOf } from '../../cli/packaging/manual-pages.ts';
import { version } from '../../package.json';

const base = '/manual/';

const licencesOf = (folder: string): string[] =>
  globSync('{LICENSE,THIRD_PARTY}*', { cwd: folder }).map(
    (file) => `== ${folder.split('node_modules/').at(-1)} ==\n\n${readFileSync(join(folder, file), 'utf8')}`,
  );

export default {
  base,
  title: 'shoal manual',
  description: `The manual of shoal ${version}`,
  head: [['link', { rel: 'icon', href: `${base}icon.svg` }]],
  // The tests find dead links. One must not stop an installation.
  ignoreDeadLinks: true,
  metaChunk: true,
  router: { prefetchLinks: false },
  themeConfig: {
    logo: { src: '/icon.svg', alt: '' },
    nav: [{ text: version, link: '/project/CHANGELOG' }],
    sidebar: sidebarOf(join(import.meta.dirname, '../..')),
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true } },
    notFound: { quote: 'The manual has no such page. Try the search.', linkText: 'Go to the index' },
  },

  // The pages are written for GitHub, so nothing in them is HTML, a Vue template or an attribute.
  markdown: {
    html: false,
    attrs: { disable: true },
    anchor: { slugify: anchorOf },
    config(markdown) {
      markdown.disable('emoji');
      const { rules } = markdown.renderer;
      const { text, code_inline, fence } = rules;
      rules.text = (...args) => text(...args).replaceAll('{', '&#123;');
      rules.code_inline = (...args) => code_inline(...args).replaceAll('{', '&#123;');
      rules.fence = (tokens, at, ...rest) =>
        tokens[at].info === 'mermaid'
          ? `<Diagram text="${markdown.utils.escapeHtml(tokens[at].content)}" />`
          : fence(tokens, at, ...rest);
    },
  },

  // The panel's content security policy allows no script inside a page.
  transformHtml: (html, _file, { siteConfig }) =>
    html.replaceAll(/<script id="([\w-]+)">(.*?)<\/script>/gs, (_tag, id, code) => {
      writeFileSync(join(siteConfig.outDir, `${id}.js`), code);
      return `<script src="${base}${id}.js"></script>`;
    }),

  vite: {
    plugins: [
      {
        name: 'licences',
        generateBundle() {
          const folders = [...this.getModuleIds()].flatMap(
            (id) => /^\/.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id) ?? [],
          );
          const source = [...new Set(folders)].sort().flatMap(licencesOf).join('\n\n');
          this.emitFile({ type: 'asset', fileName: 'licences.txt', source });
        },
      },
    ],
  },
} satisfies UserConfig;
