/** The manual's site, freshly built, as a real host serves it to Chromium. */
import { globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { buildManual } from '../../cli/packaging/build-manual.ts';
import { panelSuite, phone } from './browser.ts';
import { see, visit } from './steps.ts';

buildManual('dist');
const { panels, test } = panelSuite({ hosts: 1 });

const urlOf = (path) => `${panels.origins[0]}/manual/${path}`;

const open = async (t, path) => {
  const page = await panels.open();
  t.teardown(() => page.close());
  await page.getByLabel('User').waitFor();
  page.on('console', (message) => message.type() === 'error' && panels.errors.push(message.text()));
  await page.goto(urlOf(path));
  await page.waitForFunction(() => document.querySelector('#app').__vue_app__);
  return page;
};

const photograph = (page, name) =>
  process.env.SHOAL_SCREENSHOTS &&
  page.screenshot({ path: join(process.env.SHOAL_SCREENSHOTS, `manual-${name}.png`) });

test('the site takes under 10 MB of a package', (t) => {
  const bytes = globSync('dist/manual/**/*.gz').reduce((sum, file) => sum + statSync(file).size, 0);
  t.true(bytes > 1e6 && bytes < 10e6, `${bytes} bytes`);
});

test("every link leads to a file and its heading, and every page has the panel's policy and no inline script", async (t) => {
  const policy = (await fetch(panels.origins[0])).headers.get('content-security-policy');
  const links = new Map([[`${panels.origins[0]}/manual`, 'the start']]);
  const texts = new Map();
  const problems = [];
  for (const [link, from] of links) {
    const [url, anchor] = link.split('#');
    if (!texts.has(url)) {
      const response = await fetch(url);
      const text = await response.text();
      texts.set(url, text);
      if (!response.ok || response.headers.get('content-security-policy') !== policy)
        problems.push(`${from}: ${url} has status ${response.status}, or not the panel's policy`);
      if (response.headers.get('content-type').startsWith('text/html')) {
        if (/<script(?![^>]* src=)/.test(text)) problems.push(`${url} has an inline script`);
        for (const [, tag, value] of text.matchAll(/<(\w+)\b[^>]*? (?:href|src)="([^"]*)"/g)) {
          const target = new URL(value, response.url);
          if (target.origin === panels.origins[0]) links.set(target.href, url);
          else if (tag !== 'a') problems.push(`${url} loads ${value}`);
        }
      }
    }
    if (anchor && !texts.get(url).includes(` id="${anchor}"`))
      problems.push(`${from}: ${link} has no heading`);
  }
  t.deepEqual(problems, []);
  const pages = [...texts.keys()].filter((url) => /(\.html|\/)$/.test(url));
  t.is(pages.length, globSync(['*.md', 'docs/**/*.md']).length);
  t.is(texts.get(urlOf('examples/stack.tf.txt')), readFileSync('docs/examples/stack.tf', 'utf8'));
  t.regex(await (await fetch(urlOf('licences.txt'))).text(), /== @mermaid-js\/tiny ==.*== vue ==/s);
});

test('a wrong address gets 404, with a page that leads back', async (t) => {
  const page = await panels.open();
  t.teardown(() => page.close());
  t.is((await page.goto(urlOf('operate/nothing.html'))).status(), 404);
  await page.getByText('Go to the index').click();
  await page.getByRole('heading', { name: 'The shoal manual' }).waitFor();
});

test('a link to a section below diagrams shows that section once they are drawn', async (t) => {
  const page = await open(t, 'concepts.html#their-words-and-ours');
  await page.locator('.diagram > svg').nth(4).waitFor();
  const { y } = await page.locator('#their-words-and-ours').boundingBox();
  t.true(y > 0 && y < 200, `${y} pixels from the top`);
});

test('the search finds a section by its words, and a finding by its code', async (t) => {
  const page = await open(t, '');
  await photograph(page, 'index');
  for (const [words, section] of [
    ['admin password lost', 'operate/recovery.html#the-admin-password-is-lost'],
    ['fencing', 'concepts.html#when-a-host-fails'],
    ['how do I replace a disk', 'operate/hosts.html#replace-a-disk'],
    ['QUORUM_LOST', 'reference/findings.html#quorum_lost'],
  ]) {
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('searchbox').fill(words);
    const first = page.getByRole('option').first().locator(`a[href$="${section}"]`);
    await first.waitFor();
    await photograph(page, `search-${words[0]}`);
    await first.click();
    await page.waitForURL(urlOf(section));
    await page.locator(`[id="${section.split('#')[1]}"]`).waitFor();
  }
  await photograph(page, 'finding');
  t.pass();
});

test('every diagram is drawn, in light and dark, and fits a phone', async (t) => {
  for (const file of globSync('**/*.md', { cwd: 'docs' })) {
    const count = readFileSync(join('docs', file), 'utf8').split('```mermaid').length - 1;
    if (count === 0) continue;
    const page = await open(t, file.replace(/md$/, 'html'));
    const diagrams = page.locator('.diagram > svg');
    await diagrams.nth(count - 1).waitFor();
    t.is(await diagrams.count(), count, file);
    for (const [at, diagram] of (await diagrams.all()).entries()) await photograph(diagram, `diagram-${at}`);
    const light = await diagrams.last().getAttribute('id');
    await page.emulateMedia({ colorScheme: 'dark' });
    await page.locator(`#${light}`).waitFor({ state: 'detached' });
    await photograph(page, 'diagrams-dark');
    await page.setViewportSize(phone);
    t.false(await page.evaluate(() => document.documentElement.scrollWidth > innerWidth), file);
  }
});

test("the panel opens a page's section and a finding's in a tab without its session", async (t) => {
  const page = await panels.as('admin');
  for (const [path, link, heading] of [
    ['rebalance', 'Help', 'Even out the load'],
    ['health', 'Manual', /^[A-Z_]+ /],
  ]) {
    await visit(page, path);
    const [tab] = await Promise.all([
      page.context().waitForEvent('page'),
      page.getByRole('link', { name: link, exact: true }).first().click(),
    ]);
    await see(tab.locator('.vp-doc'), heading);
    t.regex(await tab.locator(`[id="${tab.url().split('#')[1]}"]`).textContent(), new RegExp(heading));
    t.is(await tab.evaluate(() => sessionStorage.getItem('shoal.session')), null);
    await tab.close();
  }
  await photograph(page, 'panel');
});
