/** The real machine behind `port.ts`: its units, its initramfs and /boot. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { ShoalError } from '../../../../proto/error.ts';
import { minuteMs } from '../../../../proto/units.ts';
import { writeFileAtomic } from '../../../base/atomic-file.ts';
import { commandEnv, run } from '../../../base/command.ts';
import { makeFolder, removePath } from '../../../base/durable-path.ts';
import type { UnlockSystem } from '../port.ts';
import { networkFiles, readNetwork, replayNetwork } from './boot-network.ts';
import { bootScript, systemClevis } from './clevis.ts';
import { planEarlyNetwork } from './early-network.ts';
import { hookFile, initramfsFiles, installedScript, watchImages } from './initramfs.ts';
import { systemLuks } from './luks.ts';
import { surveyMachine, textOf, unlocksEarly, whyBootUnusable } from './survey.ts';

/** `unlock.sh` and the units name these too. */
const bootFolder = '/boot/shoal';
const bootSecret = '/run/shoal-unlock/secret';
const tangSettings = join(bootFolder, 'tang.env');

/** Just below the agent's default ports. A machine has one Tang. */
const tangPort = 9699;
const rebuildMsMax = 10 * minuteMs;

const programs = { clevis: '/usr/bin/clevis', socat: '/usr/bin/socat', 'tang-common': '/usr/libexec/tangd' };

/** Resolves with whether the file has changed. */
const install = async (path: string, text: string, mode = 0o600): Promise<boolean> => {
  if ((await textOf(path)) === text) return false;
  await makeFolder(dirname(path));
  await writeFileAtomic(path, text, { mode });
  return true;
};

export const openUnlockSystem = (isService: boolean): UnlockSystem => {
  const lackingImages = watchImages();
  let hasRebuilt = false;
  let replayed: { readonly plan: string; readonly unreached: ReadonlyMap<string, string> } | undefined;

  const prepareInitramfs = async (isAsked: boolean): Promise<void> => {
    if (!existsSync('/usr/share/initramfs-tools/hooks/cryptroot'))
      throw new ShoalError(
        'CONFLICT',
        'its initramfs must come from initramfs-tools with cryptsetup-initramfs',
      );
    for (const [path, text] of Object.entries(initramfsFiles)) await install(path, text, 0o755);
    // The operator may have changed crypttab, of which the initramfs has a copy.
    if (!isAsked && (hasRebuilt || (await lackingImages()).length === 0)) return;
    hasRebuilt = true;
    await promisify(execFile)('update-initramfs', ['-u', '-k', 'all'], {
      env: commandEnv,
      timeout: rebuildMsMax,
    });
  };

  return {
    bootFolder: isService ? bootFolder : undefined,
    luks: systemLuks,
    clevis: systemClevis,
    async survey(directories) {
      const found = await surveyMachine(directories);
      if (!isService || !(await unlocksEarly())) return found;
      const lacking = existsSync(hookFile) ? await lackingImages() : undefined;
      if (lacking?.length === 0) return found;
      const which = lacking ? ` (${lacking.join(', ')})` : '';
      const obstacle = `its initramfs cannot ask the peers${which}. Run "shoal host unlock-with-peers" there`;
      return { ...found, obstacles: [...found.obstacles, obstacle] };
    },
    async requireUsable() {
      const missing = Object.entries(programs).flatMap(([name, path]) => (existsSync(path) ? [] : name));
      const why =
        missing.length > 0
          ? `programs are missing (apt-get install ${missing.join(' ')})`
          : await whyBootUnusable();
      if (why) throw new ShoalError('CONFLICT', why);
    },
    async prepareBoot(isAsked) {
      // The initramfs has left it for the volumes that open before the network is up.
      await rm(bootSecret, { force: true });
      await makeFolder(bootFolder);
      await install(installedScript, await textOf(bootScript));
      if (await unlocksEarly()) await prepareInitramfs(isAsked);
    },
    async prepareNetwork(address, peers, others) {
      if (!(await unlocksEarly())) return new Map();
      const plan = planEarlyNetwork(await readNetwork([...peers, ...others]), address);
      const text = JSON.stringify([plan.up, [...plan.ways]]);
      if (text !== replayed?.plan) replayed = { plan: text, unreached: await replayNetwork(plan) };
      const { unreached } = replayed;
      // The images of 0.11.0 have no module for bridges, and keep the commands that were made for them.
      const fitsImages =
        !plan.up.some((line) => line.endsWith(' type bridge')) || (await lackingImages()).length === 0;
      if (fitsImages && peers.some((peer) => !unreached.has(peer)))
        for (const [name, lines] of Object.entries(networkFiles(plan)))
          await install(join(bootFolder, name), lines);
      return unreached;
    },
    async startTang(address) {
      const isNew = await install(tangSettings, `LISTEN=${tangPort},bind=${address}\n`);
      await run(['systemctl', isNew ? 'restart' : 'start', 'shoal-tang.service']);
      return `http://${address}:${tangPort}`;
    },
    async stopTang() {
      await removePath(tangSettings);
      await run(['systemctl', 'stop', 'shoal-tang.service']);
    },
  };
};
