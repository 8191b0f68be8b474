/** The panel in a real browser against real agents, without a guest. `panel-story.slow.test.ts` has the whole story. */

import type { Page } from 'playwright-core';
import { until } from '../../until.ts';
import { panelSuite, password } from '../browser.ts';
import {
  choose,
  click,
  downloaded,
  fileOf,
  fill,
  finishDialog,
  gone,
  row,
  see,
  submit,
  tryDialog,
  uploadFiles,
  visit,
} from '../steps.ts';
import { cloud } from './cluster.ts';

const { panels, test } = panelSuite({ cloud });
const hostile = '<img src=x onerror=alert(1)> %41 ü?#';
let page: Page;

const logInAs = async (user) => {
  await click(page, /^Account of/);
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await panels.fillLogIn(page, user);
  await page.getByRole('button', { name: `Account of ${user}` }).waitFor();
};

export const panelTests = () => {
  test('a wrong password is refused at its field, and a link leads to its page after the login', async (t) => {
    page = await panels.open();
    await page.goto(`${panels.origins[0]}/#/hosts`);
    await panels.fillLogIn(page, 'admin', 'wrong');
    t.regex(await page.getByRole('alert').textContent(), /password or the domain is wrong/);
    t.is(await page.locator('[aria-invalid]').getAttribute('name'), 'password');
    t.is(await page.getByLabel('User').inputValue(), 'admin');
    await panels.fillLogIn(page, 'admin');
    await see(row(page, 'shoal-2'), 'Alive');
    await see(page.locator('.tile', { hasText: 'Usable storage' }), 'with 3 replicas');
  });

  test('an admin creates a project and its users, and the events name them', async (t) => {
    await visit(page, 'projects');
    await click(page, 'Create project');
    t.truthy(await tryDialog(page, { Name: 'admin', Description: 'Kept' }));
    t.is(await page.locator(':focus').getAttribute('name'), 'name');
    await finishDialog(page, { Name: 'reef' });
    await see(page, 'Kept');
    await submit(page, 'Edit quotas', {
      Servers: '7',
      Images: '30',
      'Image storage in MiB': '2048',
    });
    for (const text of ['0 of 30', 'of 2 GiB', '0 of 100']) await see(page, text);
    await visit(page, 'users');
    await submit(page, 'Create user', { Name: 'nemo', Password: password, Project: 'reef' });
    await submit(page, 'Create user', { Name: 'dory', Password: password, Project: 'reef', Role: 'reader' });
    await visit(page, 'events?kind=Quota');
    await row(page, 'Quota: update').getByRole('link', { name: 'reef' }).waitFor();
    await visit(page, 'hosts/shoal-2');
    await page.locator('.chart canvas').first().waitFor();
  });

  test('a member uploads an image and a file, and names stay text', async (t) => {
    await logInAs('nemo');
    t.is(new URL(page.url()).hash, '#/overview');
    await page.evaluate(() => location.assign('#/hosts'));
    await see(page, 'This page is only for admins, operators and auditors.');
    await visit(page, 'overview');
    await see(page, '0 of 7');
    await visit(page, 'images');
    await click(page, 'Upload image');
    const file = fileOf('disk.img', Buffer.alloc(4096, 1));
    t.truthy(await tryDialog(page, { 'Image file': file, Name: hostile, Format: 'qcow2' }));
    await finishDialog(page, { Format: 'Detect from the file' });
    await see(row(page, hostile), 'Active');
    t.is(await page.locator('tbody tr').count(), 1, 'the refused upload left no record');

    await visit(page, 'objects');
    await submit(page, 'Create bucket', { Name: hostile });
    await page.getByRole('heading', { name: hostile }).waitFor();
    await submit(page, 'Create folder', { Name: '100%' });
    await page.getByRole('link', { name: '100%/' }).click();
    await page.getByRole('heading', { name: '100%', exact: true }).waitFor();
    await uploadFiles(page, fileOf('wave ü?.txt', 'seven waves'));
    await choose(page, 'wave ü?.txt', 'Create link');
    await finishDialog(page);
    t.is(await (await fetch(await page.locator('dialog pre').textContent())).text(), 'seven waves');
    await click(page, 'Done');
    t.is(await page.locator('main img').count(), 0);
  });

  test('a reader can look and download, and is offered nothing else', async (t) => {
    const folder = page.url();
    await logInAs('dory');
    await page.goto(folder);
    t.is((await downloaded(page, () => choose(page, 'wave ü?.txt', 'Download'))).text, 'seven waves');
    for (const path of ['servers', 'volumes', 'networks', 'objects', 'images']) {
      await visit(page, path);
      t.deepEqual(
        await page.locator('.page-head button, .empty button, td input').allTextContents(),
        [],
        path,
      );
    }
    await click(page, `Actions for ${hostile}`);
    await page.getByRole('menuitem').first().waitFor();
    t.deepEqual(await page.getByRole('menuitem').allTextContents(), ['Download']);
    await page.keyboard.press('Escape');
  });

  test('logging out revokes both tokens, and a revoked token leads back to the login', async (t) => {
    const tokens = () => page.evaluate(() => JSON.parse(sessionStorage.getItem('shoal.session')));
    const request = (method, token) =>
      fetch(`${panels.origins[0]}/identity/v3/auth/tokens`, {
        method,
        headers: { 'x-auth-token': token, 'x-subject-token': token },
      });
    const { token, key } = await tokens();
    await logInAs('nemo');
    for (const each of [token, key])
      await until(
        'the token is revoked',
        { catches: true },
        async () => (await request('GET', each)).status === 401,
      );
    await visit(page, 'images');
    await request('DELETE', (await tokens()).token);
    await see(page, 'Your session has ended');
    t.is(await page.evaluate(() => sessionStorage.length), 0);
    // This page stays open for the outage.
    await fill(page, { User: 'admin', Password: panels.adminPassword });
    await click(page, 'Log in');
    await page.waitForURL(/#\/overview$/);
    await visit(page, 'hosts');
  });
};

const notice = () => page.getByRole('alert').filter({ hasText: 'This host does not answer.' });

export const panelOutageTest = () =>
  test('when its host dies the page says so, and continues through another', async (t) => {
    await see(notice(), /The panel now works through shoal-[23]\./);
    t.true(await row(page, 'shoal-2').isVisible());
    t.is(
      await notice().getByRole('link', { name: 'shoal-2' }).getAttribute('href'),
      `${panels.origins[1]}/#/hosts`,
    );
  });

export const panelReturnTest = () =>
  test('when its host returns the page drops the notice', async () => {
    await gone(notice());
    await page.close();
  });
