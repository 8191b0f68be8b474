/** A dev cluster with its panel open in headless Chromium. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import anyTest from 'ava';
import { chromium, type Page } from 'playwright-core';
import { parse } from 'yaml';
import { lacking, skipIf } from '../skip.ts';
import { patienceMs } from '../until.ts';
import { startCloud, type TestCloud } from './cloud.ts';
import { click, fill } from './steps.ts';

const quiet = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

export const desktop = { width: 1360, height: 850 };
export const phone = { width: 375, height: 667 };
/** Of every user that the tests create. */
export const password = 'correct horse';

/** Runs in the page. A change that is sent outside `asWork` could be cut off by a switch of project, or land in the other. */
const watchWork = async (): Promise<void> => {
  let runningWork: () => string | undefined;
  const check = (method = 'GET', url, body?) => {
    const changesNothing = /\/auth\/|remote-consoles|os-getConsoleOutput/.test(`${url} ${body}`);
    if (/^(GET|HEAD)$/.test(method) || changesNothing) return;
    const error = new Error(`${method} ${url} was sent outside any work`);
    // Work is noted just after its first request has begun.
    queueMicrotask(() => runningWork() || reportError(error));
  };
  const [{ fetch: send }, { open }] = [globalThis, XMLHttpRequest.prototype];
  globalThis.fetch = (url, init) => {
    check(init?.method, url, init?.body);
    return send(url, init);
  };
  XMLHttpRequest.prototype.open = function (method, url) {
    check(method, url);
    open.call(this, method, url);
  };
  if (location.protocol !== 'about:')
    ({ runningWork } = await import(`${location.origin}/panel/page/work.ts`));
};

const openPanels = async (cloud: TestCloud, checksWork: boolean) => {
  const adminPassword = parse(await readFile(join(cloud.directory, 'clouds.yaml'), 'utf8')).clouds.shoal.auth
    .password;
  const origins = (await cloud.hosts()).map(({ apiUrl }) => apiUrl);
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: quiet,
    timeout: patienceMs,
  });
  /** What went wrong unseen: exceptions, policy violations, and requests that leave the cluster. */
  const errors: string[] = [];

  const pages = new Map();
  const open = async (): Promise<Page> => {
    const page = await browser.newPage({ viewport: desktop, reducedMotion: 'reduce' });
    page.setDefaultTimeout(patienceMs);
    page.on('pageerror', (error) => errors.push(error.stack ?? error.message));
    page.on('dialog', (dialog) => errors.push(`a browser dialog: ${dialog.message()}`));
    page.on(
      'console',
      (message) => message.text().includes('Content Security Policy') && errors.push(message.text()),
    );
    page.on('request', (request) => {
      const { origin, protocol } = new URL(request.url());
      if (protocol !== 'data:' && !origins.includes(origin)) errors.push(`a request to ${request.url()}`);
    });
    if (checksWork) await page.addInitScript(watchWork);
    await page.goto(origins[0]);
    return page;
  };
  const fillLogIn = async (page, user, secret = user === 'admin' ? adminPassword : password) => {
    await fill(page, { User: user, Password: secret });
    await click(page, 'Log in');
  };
  return {
    cloud,
    errors,
    origins,
    adminPassword,
    open,
    fillLogIn,
    /** The page on which this user is logged in. It stays open from test to test. */
    async as(user) {
      if (!pages.has(user)) {
        pages.set(user, await open());
        await fillLogIn(pages.get(user), user);
        await pages.get(user).getByRole('heading', { name: 'Overview' }).waitFor();
      }
      return pages.get(user);
    },
    close: () => browser.close(),
  };
};

/**
 * One browser for a test file, on the given `cloud` or on a new one with `hosts`. Its tests run in order, and fail on any
 * unseen error.
 */
export const panelSuite = ({
  hosts,
  cloud,
  missing = undefined,
  hasFakeHypervisor = false,
  checksWork = false,
}) => {
  const skipped = lacking('chromium') || missing;
  const panels = {};
  anyTest.before(async (t) => {
    t.timeout(600_000);
    if (hasFakeHypervisor)
      process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import=${import.meta.resolve('../bench/fake-compute.ts')}`;
    if (!skipped) Object.assign(panels, await openPanels(cloud ?? (await startCloud(hosts)), checksWork));
    // The launch form's default is a download, which must stay within the test.
    if (!skipped && !cloud)
      await panels.cloud.shoalOk('config', 'set', 'distributionSource', `${panels.origins[0]}/no-mirror`);
  });
  anyTest.after.always(async (t) => {
    t.timeout(600_000);
    await panels.close?.();
    if (!cloud) await panels.cloud?.stop();
  });
  const test = (title, run) =>
    skipIf(anyTest.serial, skipped)(title, async (t) => {
      t.timeout(900_000);
      await run(t);
      t.deepEqual(panels.errors.splice(0), []);
    });
  return { panels, test };
};
