/** The Debian packages that the guest is made of, and those that make it. */
import { rmSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installPackages, systemPackages } from '../system-packages.ts';
import { run } from './run.ts';

const cloudKernel = 'linux-image-cloud-amd64';

const refreshLists = async (): Promise<void> => {
  const lists = await readdir('/var/lib/apt/lists').catch(() => []);
  if (
    process.getuid?.() === 0 &&
    !lists.some((name) => name.endsWith('_Packages') || name.includes('_Packages.'))
  )
    await run('apt-get', ['-qq', 'update']);
};

/** Installs missing ones as root; throws their names otherwise. */
export const ensureTools = async (tell: (line: string) => void): Promise<void> => {
  const missing = installPackages(systemPackages.guest, tell);
  if (missing.length > 0)
    throw new Error(`Cannot build the guest: install ${missing.join(' ')} first (apt-get install, as root)`);
};

/**
 * Options for apt. Other distributions package their kernels differently, so there the guest's kernel comes from
 * Debian's own archive, through lists that are kept apart from the system's.
 */
const kernelSource = async (): Promise<string[]> => {
  await refreshLists();
  if (await run('apt-cache', ['pkgnames', cloudKernel])) return [];
  const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg';
  if (installPackages({ 'debian-archive-keyring': keyring }, console.error).length > 0)
    throw new Error(
      'Cannot build the guest: install debian-archive-keyring first (apt-get install, as root)',
    );
  const lists = await mkdtemp(join(tmpdir(), 'shoal-apt-'));
  process.once('exit', () => rmSync(lists, { recursive: true }));
  const sources = join(lists, 'debian.list');
  await writeFile(sources, `deb [signed-by=${keyring}] http://deb.debian.org/debian bookworm main\n`);
  await mkdir(join(lists, 'state'));
  const settings = [
    `Etc::SourceList=${sources}`,
    'Etc::SourceParts=/nonexistent',
    `State::Lists=${lists}/state`,
    `Cache=${lists}`,
  ];
  const options = settings.map((setting) => `-oDir::${setting}`);
  await run('apt-get', [...options, '-qq', 'update']);
  return options;
};

let kernelOptions: Promise<string[]> | undefined;
const optionsFor = async (name: string): Promise<string[]> => {
  if (!name.startsWith('linux-image-')) return [];
  kernelOptions ??= kernelSource();
  return kernelOptions;
};

/** Downloads a package into the cache once, unpacks it beside it and gives that folder. Needs no root. */
export const unpacked = async (cache: string, name: string): Promise<string> => {
  const folder = join(cache, name);
  if ((await readdir(folder).catch(() => [])).length > 0) return folder;
  const work = `${folder}.${process.pid}`;
  await mkdir(join(work, 'files'), { recursive: true });
  await refreshLists();
  await run('apt-get', [...(await optionsFor(name)), '-qq', 'download', name], { cwd: work });
  const deb = (await readdir(work)).find((file) => file.endsWith('.deb'));
  if (!deb) throw new Error(`Cannot download ${name}: apt-get brought no package`);
  await run('dpkg-deb', ['-x', join(work, deb), join(work, 'files')]);
  // Two builds may race; whoever comes second finds the folder there and drops its own copy.
  await rename(join(work, 'files'), folder).catch(() => undefined);
  await rm(work, { recursive: true, force: true });
  return folder;
};

/** The newest cloud kernel's package: `linux-image-cloud-amd64` only points to it. */
export const kernelPackage = async (): Promise<string> => {
  const depends = await run('apt-cache', [...(await optionsFor(cloudKernel)), 'depends', cloudKernel]);
  const name = /Depends: (linux-image-[0-9]\S+)/.exec(depends)?.[1];
  if (!name) throw new Error('Cannot find the kernel package: run apt-get update as root first');
  return name;
};
