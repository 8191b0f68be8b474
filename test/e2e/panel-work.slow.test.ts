/** The panel while its own work is running, and with resources that other clients have made. */
import { panelSuite } from './browser.ts';
import {
  choose,
  click,
  fileOf,
  finishDialog,
  gone,
  request,
  row,
  see,
  submit,
  uploadFiles,
  visit,
} from './steps.ts';

const { panels, test } = panelSuite({ hosts: 1, hasFakeHypervisor: true });
const bucket = '/v1/AUTH_PROJECT/inbox';
const namesIn = async (page) => (await request(page, 'GET', `${bucket}?format=json`)).map(({ name }) => name);

test('neither a switch of project nor a logout cuts work off unasked', async (t) => {
  await panels.cloud.shoalOk('project', 'create', 'other');
  await panels.cloud.shoalOk('role', 'add', 'member', '--user', 'admin', '--project', 'other');
  const page = await panels.as('admin');
  await request(page, 'PUT', bucket);
  await visit(page, 'objects/inbox');
  const projects = page.locator('.project-switch select');
  const [asked, released] = [Promise.withResolvers(), Promise.withResolvers()];
  // The first request only asks whether the object exists, so no transfer is shown yet.
  await page.route('**/inbox/file*', async (route) => {
    asked.resolve();
    await released.promise;
    await route.continue();
  });
  const names = ['file1', 'file2', 'file3', 'file4', 'file5'];
  await uploadFiles(
    page,
    names.map((name) => fileOf(name, 'x')),
  );
  await asked.promise;
  await projects.selectOption({ label: 'other' });
  await see(page.getByRole('alert'), '“Upload” is still running in admin');
  t.is(await projects.locator('option:checked').textContent(), 'admin');
  await click(page, 'Account of admin');
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await see(page, 'Log out now?');
  await click(page, 'Cancel');
  released.resolve();
  await see(page, '5 objects');
  await gone(page.locator('.transfer'));
  t.deepEqual(await namesIn(page), names);
  await projects.selectOption({ label: 'other' });
  await see(page, 'No buckets yet');
});

test('names keep their spaces, and a rule takes a single address', async (t) => {
  const page = await panels.as('admin');
  await request(page, 'PUT', bucket);
  await visit(page, 'objects/inbox');
  await uploadFiles(page, fileOf(' a  b', 'x'));
  t.true((await row(page, 'a b').locator('.name').innerText()).includes(' a  b'));

  await visit(page, 'security-groups');
  await submit(page, 'Create security group', { Name: 'web' });
  await page.getByRole('heading', { name: 'web', exact: true }).waitFor();
  for (const [address, range] of [
    ['192.0.2.7', '192.0.2.7/32'],
    ['2001:db8::7', '2001:db8::7/128'],
  ]) {
    await submit(page, 'Add rule', { 'Address range': address });
    await see(page, `From ${range}`);
  }
});

test('a volume without a name can be described', async (t) => {
  const page = await panels.as('admin');
  const { token, project } = await page.evaluate(() => JSON.parse(sessionStorage.getItem('shoal.session')));
  const answer = await fetch(`${panels.origins[0]}/volume/v3/${project.id}/volumes`, {
    method: 'POST',
    headers: { 'x-auth-token': token, 'content-type': 'application/json' },
    body: JSON.stringify({ volume: { size: 1 } }),
  });
  const name = `Unnamed (${(await answer.json()).volume.id.slice(0, 8)})`;
  await visit(page, 'volumes');
  await choose(page, name, 'Edit');
  await finishDialog(page, { Description: 'scratch' });
  await see(row(page, name), 'scratch');
  t.is(await page.getByRole('alert').count(), 0);
});
