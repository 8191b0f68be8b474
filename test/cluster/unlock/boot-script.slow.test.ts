/** `unlock.sh` under a plain root, with real clevis, Tang and cryptsetup, and a /run and /boot of its own. */
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ava from 'ava';
import { run } from '../../../agent/base/command.ts';
import { turnOn } from '../../../agent/cluster/unlock/own-volumes.ts';
import { bootScript } from '../../../agent/cluster/unlock/system/clevis.ts';
import { passphrase } from '../../fake/unlock.ts';
import { takePorts } from '../../ports.ts';
import { lacking, skipIf } from '../../skip.ts';
import { formatVolume, realMachine } from './real-machine.ts';
import { openRig } from './rig.ts';

const test = skipIf(
  ava.serial,
  (process.getuid() !== 0 && 'it needs root') || lacking('clevis', 'cryptsetup-bin', 'socat', 'tang-common'),
);

test('unlock: the secret does not outlast the prompt that it has answered', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-unlock-'));
  const [host] = openRig(2, realMachine(t, folder.path, await takePorts())).hosts;
  host.volumes = [formatVolume(join(host.parts.directory, 'disk'))];
  await turnOn(host.parts, passphrase);
  const output = await run(
    ['unshare', '--mount', 'bash', '-es', bootScript, host.parts.bootFolder, host.volumes[0].device],
    [
      'mount -t tmpfs run /run; mount --bind "$2/.." /boot; mkdir -p /run/systemd/ask-password',
      'echo "Id=cryptsetup:$3" >/run/systemd/ask-password/ask.1',
      'bash "$1" systemd </dev/null | while read -r line; do',
      '  [[ $line != *"have unlocked"* ]] || { echo "then: $(ls /run/shoal-unlock)"; rm -f /run/systemd/ask-password/*; }',
      'done',
      'echo "left: $(ls /run/shoal-unlock)"',
    ],
  );
  t.is(output, 'then: secret\nleft: \n');
});
