/** The panel's forms and actions, then the look of every page. The agent is real and its hypervisor is a fake. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ListBucketsCommand, S3Client } from '@aws-sdk/client-s3';
import { desktop, panelSuite, password, phone } from './browser.ts';
import { run, shoalBin } from './cloud.ts';
import { inspect, violations } from './looks.ts';
import {
  choose,
  click,
  downloaded,
  fileOf,
  fill,
  finishDialog,
  gone,
  hasStatus,
  loaded,
  openRow,
  openTab,
  request,
  row,
  see,
  submit,
  tryDialog,
  uploadFiles,
  visit,
} from './steps.ts';

const { panels, test } = panelSuite({ hosts: 1, hasFakeHypervisor: true, checksWork: true });
const hostile = '<img src=x onerror=alert(1)>"\'&amp;';

const act = async (page, name, action, fields = {}) => {
  await choose(page, name, action);
  await finishDialog(page, fields);
};
const invalidField = (page) => page.locator('[aria-invalid]').first().getAttribute('name');

test('an admin manages projects, users, roles, quotas, flavors and invites', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'projects');
  await submit(page, 'Create project', { Name: 'lagoon', Description: hostile });
  await submit(page, 'Edit quotas', {
    Servers: '2',
    'Volume storage in GiB': '50',
    Networks: '5',
    'Object storage in bytes': '1048576',
  });
  for (const text of ['0 of 2', '0 GiB of 50 GiB', '0 of 5', '0 B of 1 MiB']) await see(page, text);
  await visit(page, 'users');
  await submit(page, 'Create user', { Name: 'marlin', Password: password, Project: 'lagoon' });
  await click(page, 'Create user');
  t.regex(await tryDialog(page, { Name: 'crush', Password: 'a' }), /fewer than 8 characters/);
  await finishDialog(page, { Password: 'the first one' });
  await act(page, 'crush', 'Set password', { Password: password });
  await openRow(page, 'users', 'crush');
  await submit(page, 'Grant role', { Project: 'lagoon', Role: 'member' });
  await act(page, 'lagoon', 'Revoke');
  await submit(page, 'Grant role', { Project: 'lagoon', Role: 'reader' });
  await visit(page, 'roles');
  await submit(page, 'Create role', { Name: hostile });
  await act(page, hostile, 'Delete');

  await visit(page, 'flavors');
  await click(page, 'Create flavor');
  t.truthy(
    await tryDialog(page, {
      Name: 'm1.tiny',
      'Memory in MiB': '256',
      'Root disk in GiB': '2',
      'Available to all': false,
    }),
  );
  t.is(await invalidField(page), 'name');
  await finishDialog(page, { Name: 'special' });
  await act(page, 'special', 'Edit', { 'Extra specs': 'note=a=b' });
  await see(row(page, 'special'), 'note=a=b');
  await act(page, 'special', 'Choose projects', { lagoon: true });

  await visit(page, 'invites');
  await submit(page, 'Invite host');
  await see(page, 'Waiting for a host to join');
  t.regex(await page.locator('dialog pre').textContent(), /^\.\/install\.sh --token \S{50}/);
  await click(page, 'Done');
  await visit(page, 'layout');
  await click(page, 'Pause layout');
  await visit(page, 'health');
  await see(row(page, 'The layout is paused'), 'Resume the layout');
  await visit(page, 'layout');
  await click(page, 'Resume layout');
  await click(page, 'Scrub now');
  await see(page, 'The scrub has started on 1 host');
});

test('every page that is empty says what to do', async (t) => {
  const page = await panels.as('marlin');
  const paths = [
    'servers',
    'volumes',
    'snapshots',
    'backups',
    'objects',
    'routers',
    'floating-ips',
    'load-balancers',
    'key-pairs',
    's3-keys',
  ];
  for (const path of [...paths, 'application-credentials', 'servers/missing', 'nowhere']) {
    await visit(page, path);
    t.regex(await page.locator('.empty p').textContent(), /\w+ \w+ \w+/, path);
  }
});

test('buckets have folders, versions, sharing and presigned links', async (t) => {
  const page = await panels.as('marlin');
  await visit(page, 'objects');
  await submit(page, 'Create bucket', { Name: 'photos' });
  await uploadFiles(page, [
    fileOf('a.txt', 'one'),
    fileOf(hostile, 'x'),
    fileOf('disk.raw', Buffer.alloc(4096, 1)),
  ]);
  await see(page, '3 objects');
  await uploadFiles(page, fileOf('a.txt', 'two'));
  await see(page, 'Replace a.txt?');
  await click(page, 'Cancel');
  await uploadFiles(page, fileOf('large', Buffer.alloc(2 ** 20)));
  await see(page.getByRole('alert'), /quota/i);
  await click(page, 'Dismiss');

  await openTab(page, 'Sharing and settings');
  await click(page, 'Turn versioning on');
  await submit(page, 'Publish');
  const address = `${await page.locator('.copyable pre').textContent()}a.txt`;
  t.is(await (await fetch(address)).text(), 'one');
  await click(page, 'Make private');
  await see(page, 'The bucket is private');
  t.is((await fetch(address)).status, 401);
  const { projects } = await request(await panels.as('admin'), 'GET', '/identity/v3/projects?name=admin');
  await submit(page, 'Share with a project', {
    'Project ID': projects[0].id,
    Access: 'Also upload and delete',
  });
  await see(page, 'Read, Write');

  await openTab(page, 'Objects');
  await uploadFiles(page, fileOf('a.txt', 'three'));
  await see(row(page, 'a.txt'), '5 B');
  await act(page, 'a.txt', 'Delete');
  await gone(row(page, 'a.txt'));
  await openTab(page, 'Versions');
  await see(row(page, 'a.txt'), 'Deleted');
  await row(page, '3 B').getByRole('button').click();
  await page.getByRole('menuitem', { name: 'Restore' }).click();
  await see(row(page, '3 B'), 'Current');
  await openTab(page, 'Objects');
  t.is((await downloaded(page, () => choose(page, 'a.txt', 'Download'))).text, 'one');
  await act(page, hostile, 'Create link');
  const link = await page.locator('dialog pre').textContent();
  t.is(await (await fetch(link)).text(), 'x');
  await click(page, 'Done');
  await openTab(page, 'Sharing and settings');
  await submit(page, 'Revoke links');
  t.is((await fetch(link)).status, 401);

  for (const name of ['tree/a', 'tree%2F..%2Fa.txt', 'tree/deep/b'])
    await request(page, 'PUT', `/v1/AUTH_PROJECT/photos/${name}`, {});
  await visit(page, `objects/photos/${encodeURIComponent('tree/../')}`);
  t.is((await downloaded(page, () => choose(page, 'a.txt', 'Download'))).text, '{}');
  await visit(page, 'objects/photos');
  await act(page, 'tree/', 'Delete');
  await gone(row(page, 'tree/'));
  await see(page, '3 objects');
});

test('an upload shows its progress on every page, and leaves nothing when it is cancelled', async (t) => {
  const page = await panels.as('admin');
  await request(page, 'PUT', '/v1/AUTH_PROJECT/slow');
  await visit(page, 'objects/slow');
  const network = await page.context().newCDPSession(page);
  const throttle = (uploadThroughput) =>
    network.send('Network.emulateNetworkConditions', {
      offline: false,
      latency: 0,
      downloadThroughput: -1,
      uploadThroughput,
    });
  await throttle(100_000);
  await uploadFiles(page, fileOf('whale', Buffer.alloc(20_000_000)));
  await page.locator('.transfer .bar:not([aria-valuenow="0"])').waitFor();
  await visit(page, 'overview');
  await click(page, 'Cancel Uploading whale');
  await gone(page.locator('.transfer'));
  await throttle(-1);
  t.is(await page.getByRole('alert').count(), 0);
  t.deepEqual(await request(page, 'GET', '/v1/AUTH_PROJECT/slow?format=json'), []);
});

test('images are imported, edited, shared and accepted', async (t) => {
  const [page, admin] = [await panels.as('marlin'), await panels.as('admin')];
  await visit(page, 'images');
  await click(page, 'Import from URL');
  t.truthy(await tryDialog(page, { URL: `${panels.origins[0]}/not-allowed.qcow2` }));
  t.is(await invalidField(page), 'uri');
  await finishDialog(page, { URL: 'shoal://photos/disk.raw' });
  await hasStatus(page, 'Active');
  await submit(page, 'Edit', { Name: 'debian-13', 'Minimum memory in MiB': '128' });
  await see(page, '128 MiB');

  await visit(admin, 'images');
  await submit(admin, 'Upload image', { 'Image file': fileOf('tools.img', Buffer.alloc(4096, 2)) });
  await act(admin, 'tools', 'Share', { Project: 'lagoon' });
  await visit(page, 'images');
  await click(page, 'Accept');
  await see(row(page, 'tools'), 'Another project');
  await openRow(admin, 'images', 'tools');
  await see(row(admin, 'lagoon'), 'Accepted');
});

test("others' community images are loaded on request, and their offers five at a time", async (t) => {
  const [page, admin] = [await panels.as('marlin'), await panels.as('admin')];
  const path = '/image/v2/images';
  const { id: member } = await page.evaluate(
    () => JSON.parse(sessionStorage.getItem('shoal.session')).project,
  );
  const made = [await request(admin, 'POST', path, { name: 'commons', visibility: 'community' })];
  while (made.length <= 6) {
    made.push(await request(admin, 'POST', path, { name: 'offer' }));
    await request(admin, 'POST', `${path}/${made.at(-1).id}/members`, { member });
  }
  const asked = [];
  page.on('request', (sent) => asked.push(sent.url()));
  for (const name of ['overview', 'launch', 'images']) await visit(page, name);
  await see(page, 'offers you');
  t.is(await page.getByText('offers you').count(), 5);
  t.false(asked.some((url) => url.includes('community')));
  await page.getByLabel('Show community images').check();
  await see(row(page, 'commons'), 'Another project');
  await page.getByLabel('Show community images').uncheck();
  await gone(row(page, 'commons'));
  for (const { id } of made) await request(admin, 'DELETE', `${path}/${id}`);
});

test('networks, routers and security groups are built, with errors at their fields', async (t) => {
  const page = await panels.as('marlin');
  await visit(page, 'routers');
  await submit(page, 'Create router', { Name: 'edge' });
  await visit(page, 'networks');
  await click(page, 'Create network');
  t.truthy(await tryDialog(page, { Name: hostile, 'Address range': '10.999.0.0/24' }));
  t.is(await invalidField(page), 'cidr');
  t.truthy(await tryDialog(page, { 'Address range': '10.7.0.0/24', Pool: '10.8.0.10-10.8.0.99' }));
  t.is(await invalidField(page), 'allocation_pools');
  t.truthy(await tryDialog(page, { Gateway: '10.7.0.50', Pool: '10.7.0.10-10.7.0.99' }));
  t.is(await invalidField(page), 'gateway_ip');
  await finishDialog(page, { Gateway: '10.7.0.254' });
  await submit(page, 'Create network', { Name: 'spare', Router: 'None' });
  await act(page, 'spare', 'Add subnet', { 'Address range': 'fd00:7::/64' });
  await openRow(page, 'routers', 'edge');
  await submit(page, 'Connect subnet');
  await row(page, 'spare').waitFor();
  await visit(page, 'networks');
  await act(page, 'spare', 'Delete');
  await gone(row(page, 'spare'));
  t.is(await row(page, hostile).count(), 1);

  await visit(page, 'security-groups');
  await submit(page, 'Create security group', { Name: 'web' });
  await page.getByRole('heading', { name: 'web', exact: true }).waitFor();
  await click(page, 'Add rule');
  t.regex(await tryDialog(page, { Allow: 'Other TCP ports', Ports: '90-80' }), /range/);
  await finishDialog(page, { Ports: '8000-8080', 'Address range': '192.0.2.0/24' });
  await see(row(page, 'TCP 8000–8080'), 'From 192.0.2.0/24');
  await submit(page, 'Add rule', { Allow: 'Ping and other ICMP', 'Remote side': 'Members of default' });
  await act(page, 'ICMP', 'Delete');
});

test('a server goes through its actions, and a quota refusal keeps the launch form', async (t) => {
  const page = await panels.as('marlin');
  for (const Name of [hostile, 'db', 'third']) {
    await visit(page, 'launch');
    await fill(page.locator('main form'), {
      Name,
      Image: 'debian-13',
      Network: hostile,
      'm1.tiny': true,
      web: true,
    });
    await click(page, 'Launch');
    if (Name !== 'third') await hasStatus(page, 'Running');
  }
  await see(page.getByRole('alert'), /quota/i);
  t.is(await page.getByLabel('Name', { exact: true }).inputValue(), 'third');
  t.is((await request(page, 'GET', '/network/v2.0/floatingips')).floatingips.length, 2);

  await openRow(page, 'servers', 'db');
  await see(page, /ssh -i marlin-key.pem debian@/);
  await choose(page, null, 'Resize');
  await page.getByRole('radio').first().waitFor();
  t.is(await page.getByRole('radio', { checked: true }).count(), 0, 'no size is preselected');
  await page.keyboard.press('Escape');
  const steps = [
    [() => submit(page, 'Shut down'), 'Stopped', 'Start'],
    [() => choose(page, null, 'Pause'), 'Paused', 'Unpause'],
    [() => choose(page, null, 'Suspend'), 'Suspended', 'Resume'],
    [() => act(page, null, 'Shelve'), 'Shelved', 'Unshelve'],
    [() => act(page, null, 'Resize', { special: true }), 'Verify resize', 'Confirm resize'],
    [() => act(page, null, 'Rescue').then(() => click(page, 'Done')), 'Rescue', 'Leave rescue mode'],
  ];
  for (const [start, status, back] of steps) {
    await start();
    await hasStatus(page, status);
    await click(page, back);
    await hasStatus(page, 'Running');
  }
  await act(page, null, 'Edit', { Description: 'The database', Tags: 'prod, sql' });
  await act(page, null, 'Lock', { Reason: 'In use' });
  await see(page, 'This server is locked: In use');
  t.is(await page.getByRole('button', { name: 'Shut down' }).count(), 0);
  await choose(page, null, 'Unlock');
  await openTab(page, 'Snapshots');
  await submit(page, 'Save as image', { Name: 'before' });
  await see(row(page, 'before'), 'Active');
  await act(page, null, 'Rebuild');
  await openTab(page, 'History');
  await see(row(page, 'Rebuild'), 'Done');
  await see(row(page, 'Confirm resize'), 'marlin');

  await openTab(page, 'Network');
  await act(page, hostile, 'Change security groups', { web: false });
  await gone(row(page, 'web'));
  await act(page, hostile, /^Disassociate/);
  await submit(page, 'Add floating IP');
  await gone(page.getByRole('button', { name: 'Add floating IP' }));
});

test('volumes are created, attached, extended, copied and deleted', async (t) => {
  const page = await panels.as('marlin');
  await visit(page, 'volumes');
  await click(page, 'Create volume');
  t.truthy(await tryDialog(page, { Name: 'data', 'Size in GiB': '500' }));
  t.is(await invalidField(page), 'size');
  await finishDialog(page, { 'Size in GiB': '1' });
  await act(page, 'data', 'Extend', { 'Size in GiB': '2' });
  await see(row(page, 'data'), '2 GiB');
  await act(page, 'data', 'Take snapshot', { Name: hostile });
  await visit(page, 'snapshots');
  await act(page, hostile, 'Revert');
  await act(page, hostile, 'Create volume', { Name: 'copy' });
  await act(page, 'data', 'Back up', { Name: 'nightly' });
  await act(page, 'data', 'Attach', { Server: 'db' });
  await see(row(page, 'data'), 'In use');
  await page.getByLabel('Select copy').check();
  await submit(page, 'Delete');
  await gone(row(page, 'copy'));
  await visit(page, 'backups');
  await see(row(page, 'nightly'), 'Available');
});

test('the keys and the clouds.yaml that the panel gives out work, and the password can be changed', async (t) => {
  const page = await panels.as('marlin');
  await visit(page, 'key-pairs');
  await click(page, 'Import public key');
  t.truthy(await tryDialog(page, { 'Public key': 'ssh-rsa nonsense' }));
  t.is(await invalidField(page), 'public_key');
  await click(page, 'Cancel');
  await visit(page, 's3-keys');
  await click(page, 'Create S3 key');
  const [, accessKeyId, secretAccessKey, endpoint] = /ID=(\S+).*KEY=(\S+).*URL=(\S+)/s.exec(
    await page.locator('dialog pre').textContent(),
  );
  const s3 = new S3Client({ endpoint, region: 'us-east-1', credentials: { accessKeyId, secretAccessKey } });
  t.true((await s3.send(new ListBucketsCommand())).Buckets.some(({ Name }) => Name === 'photos'));
  await click(page, 'Done');

  await visit(page, 'application-credentials');
  await submit(page, 'Create credential', { Name: hostile, Role: 'reader', 'Last valid day': '2099-01-01' });
  await click(page, 'Done');
  await visit(page, 'account');
  const file = join(panels.cloud.directory, 'downloaded.yaml');
  await writeFile(file, (await downloaded(page, () => click(page, 'Download clouds.yaml'))).text);
  t.regex(
    (await run(process.execPath, [shoalBin, 'server', 'list'], { OS_CLIENT_CONFIG_FILE: file })).out,
    /\bdb\b/,
  );

  await click(page, 'Change password');
  const fields = {
    'Current password': 'wrong',
    'New password': 'another one',
    'Repeat the new password': 'another one',
  };
  t.regex(await tryDialog(page, fields), /not your current password/);
  await finishDialog(page, { 'Current password': password });
  await openRow(page, 'servers', 'db');
});

/** Every page that links lead to from these, with one resource of each kind. */
const crawl = async (page, onPage) => {
  const paths = new Map([
    ['overview', 'overview'],
    ['launch', 'launch'],
  ]);
  for (const [kind, path] of paths) {
    await visit(page, path);
    await onPage(kind);
    for (const link of await page
      .locator('a[href^="#/"]')
      .evaluateAll((links) => links.map((a) => a.getAttribute('href').slice(2)))) {
      const [area, id, ...rest] = link.split('/');
      const found = [area, id && 'one', rest.at(-1)].filter(Boolean).join(' ');
      if (!paths.has(found)) paths.set(found, link);
    }
  }
  return [...paths.keys()];
};

test('a reader is offered only what the APIs allow a reader', async (t) => {
  const page = await panels.as('crush');
  const [offered, refused] = [new Set(), []];
  page.on('response', (response) => response.status() === 403 && refused.push(response.url()));
  const pages = await crawl(page, async () => {
    for (const text of await page.locator('main button:not(th *, .plain, [aria-haspopup])').allTextContents())
      offered.add(text.trim());
    for (const button of await page.locator('main [aria-haspopup]').all()) {
      await button.click();
      await page.getByRole('menuitem').first().waitFor();
      for (const text of await page.getByRole('menuitem').allTextContents()) offered.add(text);
      await page.keyboard.press('Escape');
    }
  });
  t.true(pages.length >= 25, pages.join());
  t.deepEqual([...offered].sort(), [
    'All servers',
    'Change password',
    'Create credential',
    'Download',
    'Download clouds.yaml',
    'Download without a secret',
    'Generate key pair',
    'Import public key',
    'Show versions',
    'Turn on one-time codes',
  ]);
  await visit(page, 'key-pairs');
  await submit(page, 'Generate key pair');
  await visit(page, 'application-credentials');
  await submit(page, 'Create credential', { Name: 'mine' });
  t.deepEqual(refused, []);
});

test('the keyboard alone opens a page, a menu and a dialog, and gets its place back', async (t) => {
  const page = await panels.as('marlin');
  await visit(page, 'overview');
  await page.reload();
  await loaded(page);
  const focused = () =>
    page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.textContent.trim());
  const tabTo = async (name) => {
    for (let presses = 0; presses < 60 && (await focused()) !== name; presses++)
      await page.keyboard.press('Tab');
    t.is(await focused(), name);
    await page.keyboard.press('Enter');
  };
  await tabTo('Servers');
  await row(page, 'The database').or(page.getByLabel('Select db')).waitFor();
  await tabTo('Actions for db');
  await page.locator('[role=menuitem]:focus').waitFor();
  await page.keyboard.press('ArrowUp');
  t.is(await focused(), 'Delete');
  await page.keyboard.press('Enter');
  await see(page, 'Delete db?');
  t.is(await focused(), 'Cancel');
  t.deepEqual(await violations(page), []);
  await page.keyboard.press('Escape');
  await gone(page.getByRole('dialog'));
  t.is(await focused(), 'Actions for db');

  await page.setViewportSize(phone);
  await click(page, 'Menu');
  await page.getByRole('link', { name: 'Images' }).click();
  await page.getByRole('navigation', { name: 'Pages' }).waitFor({ state: 'hidden' });
  await page.setViewportSize(desktop);
});

test('events name their targets, deleted ones too', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'events?user=marlin&q=delete');
  for (const [event, name] of [
    ['Network: delete', 'spare'],
    ['Volume: delete', 'copy'],
  ])
    await see(row(page, event), name);
  await visit(page, 'events?q=server');
  await see(row(page, 'Server: lock'), 'db');
  t.notRegex(await page.locator('table').textContent(), /[0-9a-f]{32}|[0-9a-f]{8}-[0-9a-f]{4}-/);
});

test('every page passes axe-core, fits a phone, and shows names as text', async (t) => {
  const admin = await panels.as('admin');
  const [project, user, role] = await Promise.all(
    ['projects?name=lagoon', 'users?name=admin', 'roles?name=admin'].map(
      async (path) =>
        Object.values(await request(admin, 'GET', `/identity/v3/${path}`)).find(Array.isArray)[0].id,
    ),
  );
  await request(admin, 'PUT', `/identity/v3/projects/${project}/users/${user}/roles/${role}`);
  await visit(admin, 'overview');
  await admin.reload();
  await admin.locator('.project-switch select').selectOption('lagoon');
  await see(admin, 'Quotas of lagoon');
  const problems = await inspect(await panels.open(), 'login');
  const pages = await crawl(admin, async (kind) => {
    problems.push(...(await inspect(admin, kind)));
    if ((await admin.locator('main img').count()) > 0) problems.push(`${kind}: a name became markup`);
  });
  t.true(pages.length >= 43, pages.join());
  t.deepEqual(problems, []);
});

test("no form with several values writes back what it has loaded, which would undo another's change", async (t) => {
  const page = await panels.as('admin');
  const [saved, written] = [new Set(), new Set()];
  const dialog = page.getByRole('dialog');
  const edits = /^(Edit|Change|Choose|Set|Rename)\b/;
  const hasValues = (body) => /:[^{]/.test(body) && !body.includes('os-getConsoleOutput');
  const saveUntouched = async (what) => {
    const button = dialog.locator('.form-buttons button:last-child');
    const isSave = (await button.textContent()) === 'Save';
    if (isSave && (await dialog.locator('input, select, textarea').count()) > 1) {
      const note = (sent) => hasValues(sent.postData() ?? '') && written.add(what);
      page.on('request', note);
      if (!(await tryDialog(page))) saved.add(what);
      page.off('request', note);
    }
    await page.keyboard.press('Escape');
    await gone(dialog);
  };
  await crawl(page, async (tab) => {
    const kind = tab.split(' ', 2).join(' ');
    const labelsOf = async (items) =>
      [...new Set(await items.allTextContents())]
        .map((text) => text.trim())
        .filter((text) => edits.test(text));
    for (const label of await labelsOf(page.locator('main button:not([role=menuitem])'))) {
      await click(page.locator('main'), label);
      await saveUntouched(`${kind}: ${label}`);
    }
    // The last row of a list has what the tests have made.
    const menus = page.locator('main [aria-haspopup]');
    for (const menu of (await menus.count()) > 0 ? [menus.first(), menus.last()] : []) {
      await menu.click();
      await page.getByRole('menuitem').first().waitFor();
      const labels = await labelsOf(page.getByRole('menuitem'));
      await page.keyboard.press('Escape');
      for (const label of labels.filter((each) => !saved.has(`${kind}: ${each}`))) {
        await menu.click();
        await page.getByRole('menuitem', { name: label, exact: true }).click();
        await saveUntouched(`${kind}: ${label}`);
      }
    }
  });
  t.deepEqual([...written], []);
  t.true(saved.size >= 18, [...saved].join());
  t.true([...saved].some((what) => what.endsWith('Change security groups')));
});
