/** Runs the commands of docs/guides/networks.md with the real OpenStack client. */
import test from 'ava';
import { textsOf } from '../docs/blocks.ts';
import { clientsMissing, qemuMissing, run, shoalBin } from '../e2e/cloud.ts';
import { notIsolated } from '../fabric/box.ts';
import { guestImage } from '../guest/guest.ts';
import { skipIf } from '../skip.ts';
import { startDevCloud } from './dev-cloud.ts';

const commands = textsOf('docs/guides/networks.md', 'sh').join('');

skipIf(test, notIsolated() || qemuMissing() || clientsMissing())(
  'the networks guide runs as written',
  async (t) => {
    const cloud = await startDevCloud(1);
    t.teardown(cloud.stop);
    await cloud.addImage(await guestImage());
    const script = `shoal() { "${process.execPath}" "${shoalBin}" "$@"; }\nexec </dev/null\n${commands}`;
    const { status, out, err } = await run('bash', ['-ec', script], cloud.env);
    t.is(status, 0, err);
    t.regex(out, /64 bytes from 10\.1\.0\./);
  },
);
