/** The steps that a user takes in the panel. */
import { readFile } from 'node:fs/promises';

/** Fills a form's fields by their labels. A select takes the label of an option, and a file field a file. */
export const fill = async (scope, fields) => {
  for (const [label, value] of Object.entries(fields)) {
    const field = scope.getByLabel(label, { exact: typeof value !== 'boolean' });
    if (typeof value === 'boolean') await field.setChecked(value);
    else if (typeof value === 'object') await field.setInputFiles(value);
    else if (await field.evaluate(({ tagName }) => tagName === 'SELECT'))
      await field.selectOption({ label: value });
    else await field.fill(value);
  }
};

export const click = (scope, name) => scope.getByRole('button', { name, exact: true }).first().click();
export const row = (page, text) => page.locator('tbody tr').filter({ hasText: text });
export const see = (scope, text) => scope.getByText(text).first().waitFor();
export const gone = (locator) => locator.waitFor({ state: 'detached' });

/** Submits the open dialog. Returns its error, or undefined once it has closed or another has replaced it. */
export const tryDialog = async (page, fields = {}) => {
  const dialog = page.getByRole('dialog');
  await fill(dialog, fields);
  const button = await dialog.locator('.form-buttons button:last-child').elementHandle();
  await button.click();
  const outcome = await page.waitForFunction(
    (submit) =>
      !submit.isConnected ||
      (submit.ariaDisabled !== 'true' && submit.form.querySelector('[role=alert]')?.textContent),
    button,
    { polling: 50 },
  );
  const error = await outcome.jsonValue();
  return error === true ? undefined : error;
};

export const finishDialog = async (page, fields = {}) => {
  const error = await tryDialog(page, fields);
  if (error) throw new Error(`The dialog was refused: ${error}`);
};

export const submit = async (page, button, fields = {}) => {
  await click(page, button);
  await finishDialog(page, fields);
};

/** Chooses from a row's menu, or from the page's if `name` is null. Waits until the action is offered. */
export const choose = async (page, name, action) => {
  await click(page, name === null ? 'More actions' : `Actions for ${name}`);
  await page.getByRole('menuitem', { name: action, exact: true }).click();
};

export const loaded = (page) =>
  page.waitForFunction(
    () => document.querySelector('main h1') && !document.querySelector('main [aria-busy]'),
    null,
    { polling: 50 },
  );

/** Opens a page by its URL after `#/`, and waits for its content. */
export const visit = async (page, path) => {
  await page.evaluate(async (hash) => {
    if (location.hash === hash) return;
    const changed = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }));
    location.hash = hash;
    await changed;
    await new Promise((resolve) => setTimeout(resolve));
  }, `#/${path}`);
  await loaded(page);
};

export const downloaded = async (page, start) => {
  const [file] = await Promise.all([page.waitForEvent('download'), start()]);
  return { name: file.suggestedFilename(), text: await readFile(await file.path(), 'utf8') };
};

/** A request with the token of the page's user, to prepare a test or to check what the panel did. */
export const request = async (page, method, path, json?, headers = {}) => {
  const { token, project, user } = await page.evaluate(() =>
    JSON.parse(sessionStorage.getItem('shoal.session')),
  );
  const url = new URL(path.replace('PROJECT', project.id).replace('USER', user.id), page.url());
  const response = await fetch(url, {
    method,
    headers: { 'x-auth-token': token, 'content-type': 'application/json', ...headers },
    body: json && JSON.stringify(json),
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
  return response.json().catch(() => undefined);
};

/** Waits for the badge beside the page's title. */
export const hasStatus = (page, text) =>
  page.locator('.title .badge').getByText(text, { exact: true }).waitFor();

export const openTab = async (page, name) => {
  await page.getByRole('navigation', { name: 'Sections' }).getByRole('link', { name, exact: true }).click();
  await page.locator('.tabs [aria-current]').getByText(name, { exact: true }).waitFor();
  await loaded(page);
};

export const openRow = async (page, path, name) => {
  await visit(page, path);
  await page.locator('td.name').getByRole('link', { name, exact: true }).click();
  await page.getByRole('heading', { name, exact: true, level: 1 }).waitFor();
  await loaded(page);
};

export const fileOf = (name, content) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(content) });

export const uploadFiles = async (page, files) => {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), click(page, 'Upload files')]);
  await chooser.setFiles(files);
};
