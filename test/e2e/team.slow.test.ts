/** Runs the commands of docs/guides/team.md against a dev cluster. */
import { join } from 'node:path';
import test from 'ava';
import { textsOf } from '../docs/blocks.ts';
import { run, shoalBin, startCloud } from './cloud.ts';

const [project, people, staff, login, leave] = textsOf('docs/guides/team.md', 'sh');

test('team guide: a member works within the quotas, a reader only looks, and a deleted user is out', async (t) => {
  const cloud = await startCloud(1);
  t.teardown(cloud.stop);
  const env = {
    OS_CLIENT_CONFIG_FILE: join(cloud.directory, 'clouds.yaml'),
    OS_CLOUD: 'shoal',
    XDG_CONFIG_HOME: join(cloud.directory, 'config'),
    url: (await cloud.host('shoal-1')).apiUrl,
  };
  const sh = (commands) =>
    run(
      'bash',
      ['-ec', `shoal() { "$0" "${shoalBin}" "$@"; }\n${commands}`, process.execPath],
      env,
      cloud.directory,
    );

  t.like(await sh(project + people), { status: 0 });
  const asMember = await sh(`${login}shoal volume create data --size 1001`);
  t.regex(asMember.out, /\b81,?920\b/);
  t.regex(asMember.err, /quota/i);

  const asReader = login.replaceAll('nemo', 'marlin').replace(/^shoal .*\n/gm, '');
  t.like(await sh(`${asReader}shoal volume list`), { status: 0 });
  t.regex((await sh(`${asReader}shoal volume create data --size 1`)).err, /member/);

  t.like(await sh(`${staff}${asReader.replace('=research', '=admin')}shoal host list`), { status: 0 });

  t.like(await sh(leave), { status: 0 });
  t.like(await sh(login), { out: '' });
});
