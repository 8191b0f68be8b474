/** Runs the commands of docs/guides/first-server.md against a dev cluster with a real guest. */
import { chmodSync, chownSync, copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { checkout, textsOf } from '../docs/blocks.ts';
import { openPage } from '../docs/outputs.ts';
import { guestImage } from '../guest/guest.ts';
import { takePorts } from '../ports.ts';
import { lacking, skipIf } from '../skip.ts';
import { run } from './cloud.ts';

const page = 'docs/guides/first-server.md';
const [, launchCommands, laterCommands] = textsOf(page, 'sh');
const isRoot = process.getuid() === 0;
const nobody = 65534;
const missing = lacking('qemu-system-x86', 'openssh-client');

/** The checkout may lie in a folder that only root can enter, so the other user sees it through a bind mount. */
const asNobody = `mount --bind "$0" "$code"; exec setpriv --reuid=${nobody} --regid=${nobody} --clear-groups bash -ec "$1"`;

const openShell = async (t, dropsRoot) => {
  const home = mkdtempSync(join(tmpdir(), 'shoal-first-'));
  const disk = join(home, 'guest.qcow2');
  copyFileSync(await guestImage(), disk);
  chmodSync(disk, 0o644);
  const code = dropsRoot ? join(home, 'code') : checkout;
  if (dropsRoot) {
    mkdirSync(code);
    chownSync(home, nobody, nobody);
  }
  const env = {
    HOME: home,
    XDG_CONFIG_HOME: '',
    disk,
    code,
  };
  const sh = async (commands) => {
    const script = `shoal() { "$code/node_modules/.bin/node" "$code/cli/bin.js" "$@"; }\nexec </dev/null\n${commands}`;
    const { status, out, err } = dropsRoot
      ? await run('unshare', ['--mount', 'sh', '-ec', asNobody, checkout, script], env, home)
      : await run('bash', ['-ec', script], env, home);
    if (status !== 0) throw new Error(`${commands} ended with ${status}: ${out}${err}`);
    return out.trim();
  };
  t.teardown(async () => {
    await sh('shoal dev down');
    rmSync(home, { recursive: true });
  });
  await sh(`shoal dev up --hosts 1 --port ${await takePorts(10)} --detach`);
  return sh;
};

const followGuide = async (t, dropsRoot, addressTypes) => {
  const sh = await openShell(t, dropsRoot);
  // The page shows what `launch` prints as root.
  const guide = isRoot && !dropsRoot && openPage(t, page);
  const inRootsHome = async (commands) => (await sh(commands)).replace(/\S+\/shoal-first-\w+/g, '/root');
  const launched = await (guide ? guide.watch(inRootsHome)(guide.blocks[1]) : sh(launchCommands));
  t.is(launched.split('\n').at(-1), 'dory');
  t.is(await sh("echo piped | shoal server ssh dory -- 'cat; exit 7' || echo $?"), 'piped\n7');
  const addresses = Object.values(
    JSON.parse(await sh('shoal server show dory --output json')).addresses,
  ).flat();
  t.deepEqual(
    addresses.map((address) => address['OS-EXT-IPS:type']),
    addressTypes,
  );
  t.true((await sh('shoal server ssh dory -- ip -4 addr')).includes(`inet ${addresses[0].addr}/`));
  t.notRegex(await sh('shoal server console-log dory'), /(?![\t\n])\p{Cc}/u);
  t.regex(await sh(laterCommands), /load average/);
};

skipIf(test.serial, missing ?? (!isRoot && 'it needs root'))(
  'first server: as root, ssh uses a floating IP',
  (t) => followGuide(t, false, ['fixed', 'floating']),
);

skipIf(test.serial, missing)('first server: without root, ssh uses a forwarded port', (t) =>
  followGuide(t, isRoot, ['fixed']),
);
