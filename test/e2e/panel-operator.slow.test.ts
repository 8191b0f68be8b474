/** The operator's pages of the panel, against one real agent with a fake hypervisor. */
import { randomBytes } from 'node:crypto';
import { appendFile, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { parseCredentials, parseRecoveryKey } from '../../proto/backup-target.ts';
import { startMailServer, startReceiver } from '../cluster/alerts/receivers.ts';
import { until } from '../until.ts';
import { panelSuite, password } from './browser.ts';
import { must, run, shoalBin } from './cloud.ts';
import { inspect } from './looks.ts';
import {
  choose,
  click,
  downloaded,
  fileOf,
  fill,
  finishDialog,
  gone,
  hasStatus,
  openRow,
  openTab,
  request,
  row,
  see,
  submit,
  tryDialog,
  visit,
} from './steps.ts';

const { panels, test } = panelSuite({ hosts: 1, hasFakeHypervisor: true });

const pathOf = (name: string): string => join(panels.cloud.directory, name);
const invalidField = (page) => page.locator('[aria-invalid]').getAttribute('name');
const inDirectory = { Kind: 'Directory, such as an NFS mount' };
let keyFile: string;

/** Everything that the page is sent from now on. */
const recordAnswers = (page): (() => Promise<string>) => {
  const bodies: Promise<string>[] = [];
  page.on(
    'response',
    (response) => response.url().includes('/cluster/v1/') && bodies.push(response.text().catch(() => '')),
  );
  return async () => (await Promise.all(bodies)).join('\n');
};

test('a target is added only once its key is downloaded, and is edited', async (t) => {
  const page = await panels.as('admin');
  const answers = recordAnswers(page);
  await visit(page, 'backup-targets');
  await click(page, 'Add target');
  t.deepEqual(await inspect(page, 'add target'), []);
  t.regex(
    await tryDialog(page, { Name: 'nas', ...inDirectory, Directory: pathOf('nas') }),
    /Download the recovery key/,
  );
  keyFile = (await downloaded(page, () => click(page, 'Download recovery key'))).text;
  await finishDialog(page);
  await see(page.getByRole('dialog'), 'is on the system disk or the data disk');
  await click(page, 'Done');

  await openRow(page, 'backup-targets', 'nas');
  await click(page, 'Edit');
  const changes = {
    'Back up': 'Every 6 hours',
    'Time of day': '2:30',
    'Daily backups': '14',
    'Bandwidth limit': '20MB',
  };
  t.regex(await tryDialog(page, { ...changes, 'Time zone': 'Mars/Olympus' }), /no time zone/);
  t.is(await invalidField(page), 'timeZone');
  t.deepEqual(await inspect(page, 'edit target'), []);
  await finishDialog(page, { 'Time zone': 'Europe/Berlin' });
  await see(page, 'Every 6 hours at 02:30 Europe/Berlin');
  await click(page, 'Edit');
  // Another admin's change stays, although this form has the old values.
  await request(page, 'PATCH', '/cluster/v1/backup/targets/nas', { retention: { monthly: 24 } });
  await finishDialog(page);
  await choose(page, null, 'Pause');
  await see(page, 'Paused');
  t.like((await request(page, 'GET', '/cluster/v1/backup/targets/nas')).target, {
    timeOfDay: '02:30',
    retention: { last: 3, daily: 14, monthly: 24 },
    bytesPerSecond: 20_000_000,
  });
  t.false((await answers()).includes(parseRecoveryKey(Buffer.from(keyFile))));
});

test('a server is backed up, and restored beside its original', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'launch');
  await submit(page, 'Upload image', { 'Image file': fileOf('disk.img', randomBytes(9 * 2 ** 20)) });
  await fill(page.locator('main form'), { Name: 'web' });
  await click(page, 'Launch');
  await hasStatus(page, 'Running');
  await visit(page, 'backup-targets/nas');
  await click(page, 'Back up now');
  await see(row(page, 'On request'), 'Succeeded');
  const backup = page.getByRole('table', { name: 'backups' });
  const act = async (label: string) => {
    await backup.getByRole('button', { name: /^Actions for/ }).click();
    await page.getByRole('menuitem', { name: label }).click();
  };
  await act('Verify');
  await see(backup, 'Intact');
  await act('Pin');
  await see(backup, 'Pinned');
  t.deepEqual(await inspect(page, 'target'), []);

  await act('Restore from it');
  await see(row(page, 'web'), 'admin');
  t.deepEqual(await inspect(page, 'backup contents'), []);
  await choose(page, 'web', 'Restore');
  t.is(await page.getByLabel('New name').inputValue(), 'web-restored');
  t.true(await page.getByLabel('Make it a new instance').isChecked());
  t.deepEqual(await inspect(page, 'restore form'), []);
  await finishDialog(page, { 'Leave it stopped': true });
  await hasStatus(page, 'Succeeded');
  t.deepEqual(await inspect(page, 'restore'), []);
  await page.getByRole('table').getByRole('link', { name: 'web', exact: true }).click();
  await page.getByRole('heading', { name: 'web-restored' }).waitFor();
  const { servers } = await request(page, 'GET', '/compute/v2.1/servers/detail');
  t.deepEqual(servers.map(({ name, status }) => `${name} ${status}`).sort(), [
    'web ACTIVE',
    'web-restored SHUTOFF',
  ]);
  await visit(page, 'restores');
  await see(row(page, 'As web-restored'), 'Succeeded');
});

test('a server shows that it has failed its drill, with the screenshot', async (t) => {
  const page = await panels.as('admin');
  const [{ id }] = (await request(page, 'GET', '/compute/v2.1/servers?name=^web$')).servers;
  await request(page, 'POST', `/compute/v2.1/servers/${id}/metadata`, {
    metadata: { 'shoal:drill': 'agent' },
  });
  await request(page, 'PATCH', '/cluster/v1/backup/targets/nas', { drillTimeoutMs: 10_000 });
  await request(page, 'POST', '/cluster/v1/backup/drills', { servers: [id] });
  await until('the drill has ended', async () => {
    await page.waitForTimeout(500);
    const [{ state }] = (await request(page, 'GET', `/cluster/v1/backup/drills?server=${id}`)).drills;
    return state === 'idle' || state === 'postponed';
  });
  await visit(page, `servers/${id}`);
  await see(page, 'Last booted from backup');
  t.regex(
    await page.locator('.facts').textContent(),
    /Never\s*Last drill failed\s*The guest agent did not answer/,
  );
  t.deepEqual(await inspect(page, 'failed drill'), []);
  await click(page, 'Result');
  t.regex(await page.getByRole('dialog').textContent(), /Missing\s*The guest agent did not answer/);
  await click(page, 'Done');
  await click(page, 'Screenshot');
  await page.getByRole('dialog').getByAltText('The screen of the copy').waitFor({ state: 'attached' });
  await click(page, 'Done');
});

test('a failed run says why, and a removed target comes back only with its key', async (t) => {
  const page = await panels.as('admin');
  await rename(pathOf('nas'), pathOf('moved'));
  await visit(page, 'backup-targets/nas');
  await click(page, 'Back up now');
  await see(page, 'The last backup failed.');
  t.deepEqual(await inspect(page, 'failed run'), []);
  await choose(page, null, 'Remove');
  await finishDialog(page);
  await see(page, 'The cloud is not backed up');

  await click(page, 'Add target');
  const place = {
    Name: 'moved',
    ...inDirectory,
    Directory: pathOf('moved'),
    'Recovery key': 'Use a key file that I have',
  };
  t.regex(await tryDialog(page, { ...place, 'Key file': fileOf('a.key', 'hello') }), /not a recovery key/);
  t.regex(await tryDialog(page, { 'Key file': fileOf('b.key', '0'.repeat(64)) }), /Wrong recovery key/);
  await finishDialog(page, { 'Key file': fileOf('c.key', keyFile) });
  await click(page, 'Done');
  await visit(page, 'backup-contents');
  await see(row(page, 'web'), 'Server');
});

test('an S3 target refuses wrong credentials, and its run shows progress and stops', async (t) => {
  const page = await panels.as('admin');
  const { accessKeyId, secretAccessKey } = parseCredentials(await readFile(pathOf('s3.env')));
  await request(page, 'PUT', '/v1/AUTH_PROJECT/vault');
  await visit(page, 'backup-targets');
  await click(page, 'Add target');
  await downloaded(page, () => click(page, 'Download recovery key'));
  await finishDialog(page, {
    Name: 'offsite',
    Bucket: 'vault/shoal',
    Endpoint: (await panels.cloud.host('shoal-1')).s3Url,
    'Access key': accessKeyId,
    'Secret key': secretAccessKey,
  });
  const dismissWarning = async () => {
    await see(page.getByRole('dialog'), 'The credentials are an S3 key of this cloud');
    await click(page, 'Done');
  };
  await dismissWarning();
  await openRow(page, 'backup-targets', 'offsite');
  await see(page, 's3://vault/shoal');
  await choose(page, null, 'Change credentials');
  t.truthy(await tryDialog(page, { 'Access key': accessKeyId, 'Secret key': 'wrong' }));
  await finishDialog(page, { 'Secret key': secretAccessKey });
  await dismissWarning();
  await submit(page, 'Edit', { 'Bandwidth limit': '64K' });
  await click(page, 'Back up now');
  await see(page.getByRole('status'), /Sending the/);
  t.deepEqual(await inspect(page, 'running backup'), []);
  await visit(page, 'overview');
  await page.getByRole('link', { name: 'Backup to offsite' }).click();
  await submit(page, 'Stop');
  await see(row(page, 'On request'), 'Cancelled');
  await visit(page, 'backup-targets');
  t.deepEqual(await inspect(page, 'targets'), []);
});

test('receivers of alerts are added, tested and edited, and keep secrets that the page never gets', async (t) => {
  const [page, smtp, chat, pager] = await Promise.all([
    panels.as('admin'),
    startMailServer(t),
    startReceiver(t),
    startReceiver(t),
  ]);
  const answers = recordAnswers(page);
  await visit(page, 'alerts');
  await click(page, 'Add webhook');
  t.regex(
    await tryDialog(page, { Name: 'chat', URL: 'ftp://chat', 'Bearer token': 'tok-3n' }),
    /http or https/,
  );
  t.is(await invalidField(page), 'url');
  await finishDialog(page, { URL: chat.url });
  await submit(page, 'Add webhook', { Name: 'pager', URL: pager.url, Format: 'Microsoft Teams' });
  await click(page, 'Add mail');
  const mail = {
    Recipients: 'a@example.org, b@example.org',
    Sender: 'shoal@example.org',
    'SMTP server': '127.0.0.1',
    Encryption: 'None (port 25)',
    'Other port': String(smtp.settings.port),
    User: 'shoal',
    Password: 'right',
  };
  t.regex(await tryDialog(page, mail), /unencrypted/);
  await finishDialog(page, { 'Log in without encryption': true });
  await choose(page, 'mail', 'Edit');
  await finishDialog(page, { Recipients: 'c@example.org' });
  await choose(page, 'chat', 'Edit');
  await finishDialog(page, { 'Signing key': 'sig-k3y' });
  t.deepEqual(await inspect(page, 'alerts'), []);

  pager.status = 500;
  await click(page, 'Send a test');
  for (const text of ['mail: delivered', 'chat: delivered', 'pager: failed']) await see(page, text);
  t.deepEqual(await inspect(page, 'test alert'), []);
  await click(page, 'Done');
  t.deepEqual([smtp.logins.at(-1).password, smtp.mails.at(-1).to], ['right', ['c@example.org']]);
  t.is(chat.requests.at(-1).headers.authorization, 'Bearer tok-3n');
  t.regex(chat.requests.at(-1).headers['x-shoal-signature'], /^sha256=/);
  t.is(JSON.parse(pager.requests.at(-1).body).type, 'message');
  t.notRegex(await answers(), /tok-3n|sig-k3y|"right"|\/hook/);
  for (const name of ['pager', 'mail', 'chat']) {
    await choose(page, name, 'Remove');
    await finishDialog(page);
  }
  await see(page, 'Nobody gets alerts');
});

test('a setting is changed and reset, and the page does not lock itself out', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'settings');
  t.deepEqual(await inspect(page, 'settings'), []);
  await choose(page, 'lockoutFailures', 'Change');
  t.regex(await tryDialog(page, { Value: 'many' }), /must be integer/);
  await finishDialog(page, { Value: '7' });
  await see(row(page, 'lockoutFailures'), 'Cluster');
  t.is((await request(page, 'GET', '/cluster/v1/settings/lockoutFailures')).setting.value, 7);
  await choose(page, 'lockoutFailures', 'Reset');
  await finishDialog(page);
  await see(row(page, 'lockoutFailures'), 'config.json');
  await choose(page, 'allowHttp', 'Change');
  t.regex(await tryDialog(page, { Value: 'false' }), /https:\/\/ first/);
  await click(page, 'Cancel');
  await fill(page, { 'Settings of this host': true });
  await see(row(page, 'capacityBytes'), 'config.json');
  t.is(await page.locator('.row-menu button').count(), 0);
});

test("certificates show their names and expiry, and the CA's is downloaded", async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'certificates');
  await see(row(page, 'shoal cluster CA'), 'Valid');
  const { dataDir } = await panels.cloud.host('shoal-1');
  t.is(
    (await downloaded(page, () => click(page, 'Download CA certificate'))).text,
    await readFile(join(dataDir, 'ca.pem'), 'utf8'),
  );
  const [key, certificate] = [pathOf('key.pem'), pathOf('own.pem')];
  const options =
    'req -x509 -newkey ed25519 -nodes -days 3 -subj /CN=own -addext subjectAltName=DNS:cloud.example.org';
  must('openssl', await run('openssl', [...options.split(' '), '-keyout', key, '-out', certificate]));
  for (const [name, Value] of Object.entries({ 'tls.keyFile': key, 'tls.certificateFile': certificate })) {
    await choose(page, name, 'Change');
    await finishDialog(page, { Value });
  }
  await see(row(page, 'cloud.example.org'), 'Expires soon');
  t.deepEqual(await inspect(page, 'certificates'), []);
});

test('a host shows its usable storage, disks, interfaces and log', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'hosts');
  const tile = page.locator('.tile', { hasText: 'Usable storage' });
  t.regex(await tile.locator('strong').textContent(), /^[\d.]+ [GT]iB with 1 replica$/);
  await see(tile, /MiB used, .* free/);
  t.deepEqual(await inspect(page, 'hosts'), []);
  await openRow(page, 'hosts', 'shoal-1');
  await openTab(page, 'Disks');
  await see(row(page, 'Metadata'), 'In use');
  t.deepEqual(await inspect(page, 'disks'), []);
  await openTab(page, 'Interfaces');
  await see(row(page, 'Cluster address'), '127.0.0.1/8');
  t.deepEqual(await inspect(page, 'interfaces'), []);

  const { dataDir } = await panels.cloud.host('shoal-1');
  await appendFile(join(dataDir, 'agent.log'), 'crashed <img src=x> with password=hunter2\n');
  await openTab(page, 'Log');
  const log = page.getByRole('region', { name: 'Agent log' });
  await see(log, /INFO +ready/);
  t.deepEqual(await inspect(page, 'log'), []);
  await fill(page, { 'Only warnings and errors': true });
  await gone(log.getByText(/INFO +ready/));
  await fill(page, { 'Search the log': 'crashed' });
  await see(log, /^crashed <img src=x> with password=\(hidden\)$/);
  await t.throwsAsync(request(page, 'GET', '/cluster/v1/hosts/shoal-1/log?level=loud'), {
    message: /: 400 /,
  });
});

test('a host is renamed', async (t) => {
  const page = await panels.as('admin');
  await openRow(page, 'hosts', 'shoal-1');
  t.deepEqual(await inspect(page, 'host'), []);
  await click(page, 'Rename');
  t.regex(await tryDialog(page, { Name: 'no spaces' }), /letters, digits/);
  await finishDialog(page, { Name: 'reef-1' });
  await page.getByRole('heading', { name: 'reef-1' }).waitFor();
});

test('events name what they are about', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'events?q=restore');
  await row(page, 'Backup: restored').getByRole('link', { name: 'web', exact: true }).waitFor();
  await visit(page, 'events');
  t.deepEqual(await inspect(page, 'events'), []);
  const targets = await page.locator('td[data-label=Target] .long').allTextContents();
  t.deepEqual(
    targets.filter((text) => /^[0-9a-f]{8}$/.test(text)),
    [],
  );
  await visit(page, 'health');
  t.deepEqual(await inspect(page, 'health'), []);
});

test('a deleted server comes back under its own name', async (t) => {
  const page = await panels.as('admin');
  const listServers = async () => (await request(page, 'GET', '/compute/v2.1/servers/detail')).servers;
  for (const { id } of await listServers()) await request(page, 'DELETE', `/compute/v2.1/servers/${id}`);
  await visit(page, 'servers');
  await see(page, 'No servers yet');
  await visit(page, 'backup-contents');
  await choose(page, 'web', 'Restore');
  t.false(await page.getByLabel('Make it a new instance').isChecked());
  await finishDialog(page);
  await hasStatus(page, 'Succeeded');
  t.like(await listServers(), [{ name: 'web', status: 'ACTIVE' }]);
});

test('an admin sees the advised migrations, starts them and follows them', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'rebalance');
  await see(page, 'Nothing to move');
  // One host has nowhere to move a server.
  const move = { serverId: 's', name: '<b>db</b>', fromName: 'one', toName: 'two', reason: 'It is busy' };
  const failed = { ...move, state: 'failed', problem: 'It did not converge' };
  let rebalance = null;
  await page.route('**/v1/rebalance/plan', (route) =>
    route.fulfill({ json: { plan: { moves: [move], notes: ['three is left out'] } } }),
  );
  await page.route('**/v1/rebalance', (route) => {
    if (route.request().method() === 'POST') rebalance = { by: 'admin', atMs: 0, moves: [failed], notes: [] };
    return route.fulfill({ json: { rebalance } });
  });
  await page.reload();
  await see(page, 'three is left out');
  await click(page, 'Rebalance');
  await see(page, 'It did not converge');
  t.is(await row(page, '<b>db</b>').count(), 2);
  await page.unrouteAll();
});

test('staff open every page and run their commands, and are offered only what their role allows', async (t) => {
  const admin = await panels.as('admin');
  const post = async (path, kind, fields) =>
    (await request(admin, 'POST', path, { [kind]: fields }))[kind].id;
  await visit(admin, 'images');
  await submit(admin, 'Upload image', { 'Image file': fileOf('staff.img', randomBytes(4096)) });
  await visit(admin, 'launch');
  await fill(admin.locator('main form'), { Name: 'watched', Image: 'staff' });
  await click(admin, 'Launch');
  await hasStatus(admin, 'Running');
  const server = new URL(admin.url()).hash.slice(2);
  const target = { name: 'shelf', url: pathOf('shelf'), key: 'a'.repeat(64), everyMs: null };
  await request(admin, 'POST', '/cluster/v1/backup/targets', target);
  const [{ apiUrl }] = await panels.cloud.hosts();
  const [{ name: host }] = (await request(admin, 'GET', '/cluster/v1/hosts')).hosts;
  const paths =
    `overview servers volumes snapshots backups images objects networks routers topology security-groups floating-ips
    load-balancers s3-keys health hosts all-servers rebalance invites layout backup-targets backup-targets/shelf restores alerts
    projects users groups roles flavors settings hosts/${host} hosts/${host}/disks ${server} ${server}/hardware ${server}/volumes
    ${server}/network ${server}/snapshots ${server}/history ${server}/backups hosts/${host}/devices`.split(
      /\s+/,
    );
  const offers = {
    auditor: ['All servers', 'Show all projects'],
    operator: [
      'All servers',
      'Back up now',
      'Drain',
      'Maintain',
      'Pause layout',
      'Rename',
      'Repair now',
      'Scrub now',
      'Show all projects',
      'Shut down',
    ],
  };
  for (const [role, expected] of Object.entries(offers)) {
    await post('/identity/v3/users', 'user', { name: role, password });
    await panels.cloud.shoalOk('role', 'add', role, '--user', role, '--project', 'admin');
    const page = await panels.as(role);
    const [refused, offered] = [[], new Set()];
    page.on('response', (answer) => answer.status() === 403 && refused.push(answer.url()));
    for (const path of paths) {
      await visit(page, path);
      for (const text of await page.locator('main .buttons > button:not(.pager *)').allTextContents())
        offered.add(text.trim());
    }
    await visit(page, 'events');
    await see(page, 'watched');
    t.deepEqual([...offered].filter((text) => text && text !== 'More').sort(), expected);
    t.deepEqual(refused, []);

    const env = {
      OS_AUTH_URL: `${apiUrl}/identity/v3`,
      OS_USERNAME: role,
      OS_PASSWORD: password,
      OS_PROJECT_NAME: 'admin',
      OS_USER_DOMAIN_NAME: 'Default',
      OS_PROJECT_DOMAIN_NAME: 'Default',
    };
    const shoal = (line: string) => run(process.execPath, [shoalBin, ...line.split(' ')], env);
    for (const line of [
      'host list',
      'event list',
      'server list --all-projects',
      'server show watched',
      'backup status',
    ])
      must(line, await shoal(line));
    t.regex((await shoal('invite')).err, /It takes the role admin/);
    t.is((await shoal('server stop watched')).status === 0, role === 'operator');
  }
});
