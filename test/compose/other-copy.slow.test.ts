/** Three real agents whose stores fail together, and the steps of docs/operate/recovery.md. */
import { cpSync, readdirSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connectLocal } from '../../cli/operator.ts';
import { current, openHosts } from '../agents/host.ts';
import { openUser } from '../chaos/client.ts';
import { until } from '../until.ts';

test('other copy: hosts with the same fault keep their rows, and a single one heals by itself', async (t) => {
  await using rig = await openHosts(3);
  const { hosts } = rig;
  const [first, ...others] = hosts;
  const onAll = (work) => Promise.all(hosts.map((host) => work(host, (name) => join(host.dataDir, name))));
  const ask = async (...call) => (await connectLocal(first.dataDir)).call(...call);
  const startAll = async () => {
    await onAll((host) => host.start());
    await until('health is green', async () => (await ask('GET /health')).health.status === 'green');
  };
  const asideCounts = () =>
    onAll(({ dataDir }) => readdirSync(dataDir).filter((name) => name.endsWith('.old')).length);
  const allWait = async (why) => {
    await onAll((host) => host.launch());
    await onAll((host) =>
      until(`${host.name} waits`, () => new RegExp(`${why}.*The agent waits`).test(host.log())),
    );
    await onAll((host) => host.stop());
  };

  await first.enter(current, 'init');
  await first.start();
  for (const host of others)
    await host.enter(current, 'join', (await ask('POST /invites', { body: {} })).invite.token);
  await startAll();
  const user = openUser(join(first.dataDir, 'clouds.yaml'));
  t.is((await user.object(first, 'PUT', 'kept')).status, 201);

  // Every host has set a new store aside because a power cut had emptied its data.mdb.
  await onAll((host) => host.kill());
  await onAll((_host, path) => {
    truncateSync(path('rows/data.mdb'));
    renameSync(path('rows'), path('rows.1.old'));
  });
  await allWait('missing or empty');
  await onAll((_host, path) => {
    renameSync(path('rows'), path('rows.empty'));
    renameSync(path('rows.1.old'), path('rows'));
    rmSync(path('watermarks.json'), { force: true });
  });
  await startAll();
  t.is((await user.object(first, 'HEAD', 'kept')).status, 204);

  await onAll((host) => host.kill());
  await onAll((_host, path) => {
    cpSync(path('rows/data.mdb'), path('sound'));
    truncateSync(path('rows/data.mdb'), 8_192);
  });
  await allWait('damaged');
  t.deepEqual(await asideCounts(), [0, 0, 0]);
  await onAll((host, path) => host === first || renameSync(path('sound'), path('rows/data.mdb')));
  await startAll();
  t.deepEqual(await asideCounts(), [1, 0, 0]);
  t.is((await user.object(first, 'HEAD', 'kept')).status, 204);
});
