/** A day's work in the panel, against three real agents and a real guest. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { guestImage } from '../guest/guest.ts';
import { lacking } from '../skip.ts';
import { until } from '../until.ts';
import { panelSuite, password } from './browser.ts';
import { qemuMissing, run } from './cloud.ts';
import { inspect } from './looks.ts';
import {
  choose,
  click,
  downloaded,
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

const { panels, test } = panelSuite({ hosts: 3, missing: qemuMissing() || lacking('openssh-client') });

const typeInConsole = async (page, command, answer) => {
  await openTab(page, 'Serial console');
  await see(page, /^Connected$/);
  await page.keyboard.type(`${command}\n`);
  await see(page.locator('.xterm-rows'), answer);
};

test('an admin creates a project and a user', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'projects');
  await submit(page, 'Create project', { Name: 'reef' });
  await visit(page, 'users');
  await submit(page, 'Create user', { Name: 'nemo', Password: password, Project: 'reef' });
  await see(row(page, 'nemo'), 'member of reef');
  t.deepEqual(await inspect(await panels.as('nemo'), 'first overview'), []);
});

test('the user uploads an image, and the launch form’s defaults give a server that its SSH command reaches', async (t) => {
  const page = await panels.as('nemo');
  await visit(page, 'launch');
  await click(page, 'Upload image');
  await page.getByLabel('Image file').setInputFiles(await guestImage());
  await finishDialog(page, { Name: 'guest' });
  await fill(page.locator('main form'), {
    Name: 'web',
    'User data': '#!/bin/sh\necho "ü from user data" >/tmp/note\n',
  });
  const key = await downloaded(page, () => click(page, 'Launch'));
  await hasStatus(page, 'Running');
  await writeFile(join(panels.cloud.directory, key.name), key.text);
  const command = await page.locator('.copyable pre').textContent();
  t.regex(command, /^chmod 600 nemo-key.pem\nssh -i nemo-key.pem (-p \d+ )?root@[\d.]+$/);
  const batch = command.replace(
    'ssh ',
    'ssh -oBatchMode=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -oConnectTimeout=10 ',
  );
  await until('the SSH command logs in', { catches: true }, async () => {
    const { out, err } = await run('sh', ['-ec', `${batch} cat /tmp/note`], {}, panels.cloud.directory);
    if (out !== 'ü from user data\n') throw new Error(err);
    return true;
  });
});

test('the user types a command in the console and sees the answer', async (t) => {
  const page = await panels.as('nemo');
  await typeInConsole(page, 'kept=$((6 * 7)); echo answer-$kept', 'answer-42');
  t.deepEqual(await inspect(page, 'server serial'), []);
  await page.keyboard.press('Control+]');
  t.is(await page.locator(':focus').textContent(), 'Paste text');
  await submit(page, 'Paste text', { Text: 'echo pasted-$kept\n' });
  await see(page.locator('.xterm-rows'), 'pasted-42');

  await page.locator('.xterm').click();
  await page.keyboard.type('(read -r line </dev/tty1; echo "screen-$line") &\n');
  await openTab(page, 'Console');
  await see(page, /^Connected$/);
  await page.keyboard.type('typed', { delay: 50 });
  await click(page, 'Paste text');
  t.regex(await tryDialog(page, { Text: 'grün' }), /cannot type "ü"/);
  const ascii = String.fromCharCode(...Array.from({ length: 95 }, (_, at) => 32 + at));
  await finishDialog(page, { Text: `${ascii}\n` });
  await page.waitForFunction(() => {
    const canvas = document.querySelector('.screen canvas');
    return (
      canvas.width >= 640 &&
      canvas
        .getContext('2d')
        .getImageData(0, 0, 640, 400)
        .data.some((value) => value > 100 && value < 255)
    );
  });
  t.deepEqual(await inspect(page, 'server console'), []);
  await openTab(page, 'Log');
  await see(page, `screen-typed${ascii}`);
  t.deepEqual(await inspect(page, 'server log'), []);
});

test('the user attaches a volume, the guest writes to it, and the graphs show the work', async (t) => {
  const page = await panels.as('nemo');
  await openTab(page, 'Volumes');
  await submit(page, 'Attach volume', { 'Size in GiB': '1' });
  await see(row(page, 'web-data'), 'In use');
  const write =
    'until [ -b /dev/vdb ]; do sleep 1; done; dd if=/dev/urandom of=/dev/vdb bs=64k count=16; sync';
  await typeInConsole(page, `${write}; echo sectors-$(cat /sys/block/vdb/size)`, 'sectors-2097152');
  await openTab(page, 'Hardware');
  await submit(page, 'Grow root disk', { 'Size in GiB': '3' });
  await see(page, 'Root: 3 GiB');
  const grown = 'until grep -q 6291456 /sys/block/vda/size; do sleep 1; done';
  await typeInConsole(page, `${grown}; echo grown-$kept`, 'grown-42');
  await openTab(page, 'Overview');
  const [{ id }] = (await request(page, 'GET', '/compute/v2.1/servers')).servers;
  const figures = [
    'cpuPercent',
    'cpuStealPercent',
    'diskWriteLatencyMs',
    'diskWrittenBytesPerSecond',
    ...(process.getuid() === 0 ? ['sentBytesPerSecond'] : []),
  ];
  await until('the history has the load', { catches: true }, async () => {
    const { samples } = await request(page, 'GET', `/compute/v2.1/servers/${id}/shoal-usage`);
    return figures.every((name) => samples.some((sample) => sample[name] > 0));
  });
  await page.locator('.chart canvas').nth(5).waitFor();
  t.deepEqual(await inspect(page, 'server overview'), []);
  await visit(page, 'overview');
  await see(row(page, 'web'), /^[1-9]\d*% of 512 MiB/);
  await openRow(page, 'servers', 'web');
});

test('the admin drains its host and sees the server move, while the guest keeps running', async (t) => {
  const page = await panels.as('admin');
  await visit(page, 'all-servers');
  const source = await row(page, 'web').locator('[data-label=Host]').textContent();
  await openRow(page, 'hosts', source);
  await row(page, 'web').waitFor();
  await submit(page, 'Drain');
  const move = page.locator('.steps p').filter({ hasText: /web to shoal-\d/ });
  await see(move, 'Done');
  await see(page, 'No servers on this host');
  t.deepEqual(await inspect(page, 'host draining'), []);
  await visit(page, 'all-servers');
  t.not(await row(page, 'web').locator('[data-label=Host]').textContent(), source);
  await typeInConsole(await panels.as('nemo'), 'echo moved-$kept', 'moved-42');
  await openRow(page, 'hosts', source);
  await see(page, 'The host is drained. Leave it running until you remove it.');
  await click(page, 'Undrain');
  await hasStatus(page, 'Alive');
});

test('deleting the server releases its floating IP and keeps its volume', async (t) => {
  const page = await panels.as('nemo');
  await openRow(page, 'servers', 'web');
  await choose(page, null, 'Delete');
  await finishDialog(page);
  await gone(row(page, 'web'));
  await see(page, 'No servers yet');
  t.deepEqual((await request(page, 'GET', '/network/v2.0/floatingips')).floatingips, []);
  await visit(page, 'volumes');
  await see(row(page, 'web-data'), 'Available');
});

test('a host that has died is a finding with a next step, and can be removed', async (t) => {
  const page = await panels.as('admin');
  await panels.cloud.shoalOk('health', '--wait');
  await panels.cloud.shoalOk('dev', 'kill', 'shoal-3');
  await visit(page, 'health');
  await see(row(page, 'Host shoal-3 is dead'), 'Start the host');
  t.deepEqual(await inspect(page, 'health with findings'), []);
  await visit(page, 'layout');
  t.deepEqual(await inspect(page, 'layout with a dead host'), []);
  await openRow(page, 'hosts', 'shoal-3');
  await click(page, 'Remove');
  t.regex(await tryDialog(page, { "Type the host's name to confirm": 'shoal' }), /Type shoal-3/);
  await finishDialog(page, { "Type the host's name to confirm": 'shoal-3' });
  await see(page, '2 of 2');
});
