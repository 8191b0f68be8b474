/** A machine for `rig.ts` with real cryptsetup, clevis and Tang. Its volume is a file. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { systemFiles } from '../../../agent/base/files.ts';
import { systemClevis } from '../../../agent/cluster/unlock/system/clevis.ts';
import { systemLuks } from '../../../agent/cluster/unlock/system/luks.ts';
import { passphrase } from '../../fake/unlock.ts';

export const cheapLuks = '-q --key-file - --pbkdf pbkdf2 --pbkdf-force-iterations 1000';

/** The passphrase is its standard input. */
export const sh = (script: string, ...args: string[]): string =>
  execFileSync('bash', ['--norc', '-ec', `printf %s "$PASS" | { ${script}\n}`, ...args], {
    encoding: 'utf8',
    env: { PATH: '/usr/sbin:/usr/bin', PASS: passphrase },
  }).trim();

export const formatVolume = (device: string) => ({
  name: 'data',
  device,
  uuid: sh(
    `truncate -s 12M $0; cryptsetup luksFormat ${cheapLuks} --offset 4096 $0 >/dev/null; cryptsetup luksUUID $0`,
    device,
  ),
});

export const realMachine = (t, folder: string, port: number) => (host) => {
  const directory = join(folder, host.hostId);
  const bootFolder = join(directory, 'boot/shoal');
  mkdirSync(bootFolder, { recursive: true });
  const system = {
    luks: systemLuks,
    clevis: systemClevis,
    survey: async () => ({ volumes: host.volumes, plain: [], obstacles: [] }),
    async requireUsable() {},
    async prepareBoot() {},
    prepareNetwork: async () => new Map(),
    async startTang(address) {
      const words = [
        `TCP4-LISTEN:${port},bind=${address},fork,reuseaddr`,
        `EXEC:/usr/libexec/tangd ${bootFolder}/tang`,
      ];
      host.tang ??= spawn('socat', words, { stdio: 'ignore' });
      return `http://${address}:${port}`;
    },
    async stopTang() {
      const { tang } = host;
      host.tang = undefined;
      if (tang?.kill('SIGKILL')) await once(tang, 'exit');
    },
  };
  t.teardown(system.stopTang);
  return { directory, bootFolder, system, files: systemFiles };
};
