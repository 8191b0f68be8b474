/** Deleting projects on real agents, with the command and with the panel. Only the hypervisor is fake. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { WebSocket } from 'ws';
import { until } from '../until.ts';
import { panelSuite } from './browser.ts';
import { shoalBin } from './cloud.ts';
import { choose, fill, finishDialog, gone, row, see, visit } from './steps.ts';
import { addTenant } from './tenant.ts';

const { panels, test } = panelSuite({ hosts: 3, hasFakeHypervisor: true });
const leftovers = async () =>
  (await panels.cloud.health()).findings.filter((text) => text.startsWith('Deleted project'));
const untilLeftovers = (count) =>
  until(`${count} findings`, { catches: true }, async () => (await leftovers()).length === count);
const shoot = (page, name) =>
  process.env.SHOAL_SCREENSHOTS &&
  page.screenshot({ path: join(process.env.SHOAL_SCREENSHOTS, `${name}.png`) });

/** Runs the command on a terminal, and answers its question. */
const inTerminal = async (words, answer) => {
  const command = `${process.execPath} ${shoalBin} ${words} --data ${panels.cloud.directory}`;
  const child = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null']);
  let out = '';
  child.stdout.on('data', (piece) => {
    if (!out.includes('[y/N]') && (out + piece).includes('[y/N]')) child.stdin.write(`${answer}\n`);
    out += piece;
  });
  return { status: (await once(child, 'close'))[0], out };
};

test('the panel lists what a project owns, and purges it at once or later', async (t) => {
  const { cloud } = panels;
  for (const name of ['kelp', 'coral']) {
    const tenant = await addTenant(cloud, name);
    await Promise.all([tenant.publish(), tenant.image({ name: '<b>base</b>' }).then(tenant.server)]);
  }
  const page = await panels.as('admin');
  await visit(page, 'projects');
  await choose(page, 'kelp', 'Delete');
  await see(page.getByRole('dialog'), '<b>base</b>');
  await fill(page, { 'Delete all that it owns': true });
  await shoot(page, 'delete');
  await finishDialog(page);
  await choose(page, 'coral', 'Delete');
  await finishDialog(page);
  await see(row(page, 'coral'), /1 server, .*1 image, 1 container/);
  await shoot(page, 'deleted');
  await choose(page, 'coral', 'Purge');
  await finishDialog(page);
  await gone(row(page, 'coral'));
  await untilLeftovers(0);
  t.deepEqual(JSON.parse(await cloud.shoalOk('server', 'list', '--all-projects', '--output', 'json')), []);
  await page.close();
});

test("a deleted project's URLs end on every host, and its purge survives a host and spares the neighbour", async (t) => {
  const { cloud } = panels;
  const [reef, neighbour] = [await addTenant(cloud, 'reef'), await addTenant(cloud, 'neighbour')];
  const image = await reef.image({ protected: true, visibility: 'community' });
  const [server, theirServer, theirVolume, volume, object] = await Promise.all([
    reef.server(image),
    neighbour.server(image),
    neighbour.create('/volume/v3/volumes', 'volume', { size: 1, imageRef: image }, 'available'),
    reef.create('/volume/v3/volumes', 'volume', { size: 1 }, 'available'),
    reef.publish(),
  ]);
  for (const incremental of [false, true])
    await reef.create('/volume/v3/backups', 'backup', { volume_id: volume, incremental }, 'available');
  const theirImage = await neighbour.image();
  await neighbour.call('POST', `/image/v2/images/${theirImage}/members`, { member: reef.id });
  const { url } = (
    await reef.call('POST', `/compute/v2.1/servers/${server}/action`, {
      'os-getSerialConsole': { type: 'serial' },
    })
  ).console;
  const session = new WebSocket(url);
  await once(session, 'open');
  const statuses = () =>
    Promise.all(panels.origins.map(async (origin) => (await fetch(origin + object)).status));
  t.deepEqual(await statuses(), [200, 200, 200]);

  const declined = await inTerminal('project delete reef --purge', 'n');
  t.is(declined.status, 1);
  t.regex(declined.out, /1 server: reef-web.*2 backups.*and all that it owns\?.*Nothing was deleted/s);
  t.deepEqual(await statuses(), [200, 200, 200]);

  const deleted = await cloud.shoal('project', 'delete', 'reef', '--output', 'json');
  t.like(deleted, { status: 0, out: '' });
  t.true(deleted.err.includes(`shoal project delete ${reef.id} --purge`));
  await until('the object is refused', { catches: true }, async () =>
    (await statuses()).every((status) => status === 401),
  );
  await until(
    'the console is closed',
    { catches: true },
    async () => session.readyState === WebSocket.CLOSED,
  );
  await t.throwsAsync(once(new WebSocket(url), 'open'), { message: /401/ });
  await untilLeftovers(1);
  t.regex(
    (await leftovers())[0],
    /"reef" .* left 1 server, .*2 backups, 1 volume, 1 image, 2 containers\. Run/,
  );

  await cloud.shoalOk('project', 'create', 'reef');
  await cloud.shoalOk('project', 'create', reef.id);
  t.regex((await cloud.shoal('project', 'delete', 'reef', '--purge')).err, /2 have that name/);
  await cloud.shoalOk('project', 'delete', 'reef');

  const purging = spawn(process.execPath, [
    shoalBin,
    'project',
    'delete',
    'reef',
    '--purge',
    '--data',
    cloud.directory,
  ]);
  await once(purging.stderr, 'data');
  purging.kill('SIGKILL');
  await cloud.shoalOk('dev', 'kill', 'shoal-3');
  const resumed = await inTerminal(`project delete ${reef.id} --purge`, 'y');
  t.is(resumed.status, 0, resumed.out);
  await untilLeftovers(0);
  await cloud.shoalOk('project', 'show', reef.id);
  t.deepEqual((await neighbour.call('GET', `/image/v2/images/${theirImage}/members`)).members, []);
  await neighbour.reach(`/compute/v2.1/servers/${theirServer}`, 'server', 'ACTIVE');
  await neighbour.create('/volume/v3/backups', 'backup', { volume_id: theirVolume }, 'available');
  t.is((await cloud.shoal('project', 'delete', 'c'.repeat(32), '--purge')).status, 3);
});
