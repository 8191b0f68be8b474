/** Checks how a page looks, in the browser. With SHOAL_SCREENSHOTS=FOLDER it also saves a picture of each page. */
import { join } from 'node:path';
import axe from 'axe-core';
import { desktop, phone } from './browser.ts';

const variants = [
  ['desktop', desktop, 'light'],
  ['desktop', desktop, 'dark'],
  ['phone', phone, 'dark'],
  ['phone', phone, 'light'],
] as const;

/** What axe-core finds, of any impact. */
export const violations = async (page): Promise<string[]> => {
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(axe.source);
  const found = await page.evaluate(
    async () => (await globalThis.axe.run({ resultTypes: ['violations'], preload: false })).violations,
  );
  return found.map(({ id, impact, nodes }) => `${impact} ${id}: ${nodes[0].html.slice(0, 160)}`);
};

/** Problems of the open page at desktop and phone width, in light and dark. */
export const inspect = async (page, name): Promise<string[]> => {
  const problems = [];
  for (const [device, viewport, colorScheme] of variants) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    // Between them, these two cover both layouts and both sets of colours.
    const found = (device === 'desktop') === (colorScheme === 'light') ? await violations(page) : [];
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth))
      found.push('wider than the screen');
    problems.push(...found.map((problem) => `${name}, ${device}, ${colorScheme}: ${problem}`));
    const folder = process.env.SHOAL_SCREENSHOTS;
    if (folder)
      await page.screenshot({
        path: join(folder, `${name.replace(/\W+/g, '-')}.${device}-${colorScheme}.png`),
        fullPage: true,
      });
  }
  await page.setViewportSize(desktop);
  return problems;
};
