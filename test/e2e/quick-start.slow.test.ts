/** Runs the README's quick start, in which a real guest fails over after its host's power is cut. */
import { join } from 'node:path';
import test from 'ava';
import { openPage } from '../docs/outputs.ts';
import { skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { qemuMissing, run, shoalBin, startCloud } from './cloud.ts';

/** The README's commands find the dev cluster in the checkout. This one is elsewhere. */
const prologue = `exec </dev/null
shoal() { [ "$1" != dev ] || set -- "$@" --data "$data"; "$node" "$bin" "$@"; }`;

skipIf(test, qemuMissing() || (process.getuid() !== 0 && 'it needs root'))(
  'quick start: a server whose host loses power runs on another host, with the file that it had synced',
  async (t) => {
    const readme = openPage(t, 'README.md');
    const [, launch, killAgent, cutPower, lookAgain] = readme.blocks;
    const cloud = await startCloud(3);
    t.teardown(cloud.stop);
    const env = {
      OS_CLIENT_CONFIG_FILE: join(cloud.directory, 'clouds.yaml'),
      OS_CLOUD: 'shoal',
      XDG_CONFIG_HOME: join(cloud.directory, 'config'),
      data: cloud.directory,
      node: process.execPath,
      bin: shoalBin,
    };
    const sh = readme.watch(async (commands) => {
      const { status, out, err } = await run('bash', ['-ec', `${prologue}\n${commands}`], env);
      if (status !== 0) throw new Error(`${commands} ended with ${status}: ${out}${err}`);
      return out;
    });
    const hostOfServer = async () =>
      JSON.parse(await sh('shoal server show dory --output json'))['OS-EXT-SRV-ATTR:host'];
    const untilGreen = () =>
      until('green', { catches: true }, async () => (await cloud.health()).status === 'green');

    await sh(/^shoal launch .*/m.exec(launch)[0]);
    t.regex(await sh(killAgent), /os-release/);
    await untilGreen();
    const before = await hostOfServer();
    await sh(cutPower);
    t.regex(await readme.settle('Quick start', () => sh(lookAgain)), /^just keep swimming$/m);
    t.not(await hostOfServer(), before);
    await sh(`shoal dev start ${before}`);
    await untilGreen();
  },
);
