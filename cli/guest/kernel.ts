/** A kernel package's image and modules. Debian 13 has them under usr/, compresses the modules, and builds more in. */
import { existsSync, globSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { cache } from './cache.ts';
import { kernelPackage, unpacked } from './packages.ts';
import { run } from './run.ts';

export interface Kernel {
  readonly image: string;
  readonly version: string;
  readonly modules: string;
}

export const findKernel = async (folder: string): Promise<Kernel> => {
  const parent = ['usr/lib/modules', 'lib/modules'].map((path) => join(folder, path)).find(existsSync);
  const [version] = parent ? await readdir(parent) : [];
  if (!parent || !version) throw new Error(`Cannot find a kernel in ${folder}`);
  return {
    version,
    image: join(folder, 'boot', `vmlinuz-${version}`),
    modules: join(parent, version, 'kernel'),
  };
};

/**
 * The guests' kernel, which is downloaded once. A newer package does not replace it, because cached images hold its
 * modules and tests have no network.
 */
export const guestKernel = async (): Promise<Kernel> => {
  const packages = join(cache, 'packages');
  const cached = globSync('linux-image-*-cloud-amd64', { cwd: packages }).sort().at(-1);
  return findKernel(await unpacked(packages, cached ?? (await kernelPackage())));
};

/** The kernel takes - and _ in a module's name for the same. */
const nameOf = (path: string): string => basename(path).replace(/\..*/, '').replaceAll('-', '_');

/**
 * Writes the named modules and those that they depend on, uncompressed, and leaves out those that are built in.
 * Resolves with their names in load order.
 */
export const copyModules = async (
  kernel: Kernel,
  names: string,
  targetOf: (name: string, order: number) => string,
): Promise<string[]> => {
  const files = (await readdir(kernel.modules, { recursive: true })).filter((path) => /\.ko\b/.test(path));
  const builtIn = await readFile(join(kernel.modules, '../modules.builtin'), 'utf8');
  const present = new Set(builtIn.split('\n').map(nameOf));
  const copied: string[] = [];
  const copy = async (name: string): Promise<void> => {
    if (present.has(name)) return;
    present.add(name);
    const file = files.find((path) => nameOf(path) === name);
    if (!file) throw new Error(`Cannot find module ${name} in kernel ${kernel.version}`);
    const path = join(kernel.modules, file);
    // With -f, xz passes on what is not compressed.
    const depends = await run('sh', ['-c', 'xz -dcf "$0" | strings | sed -n "s/^depends=//p"', path]);
    for (const other of depends.match(/[\w-]+/g) ?? []) await copy(nameOf(other));
    await run('sh', ['-c', 'xz -dcf "$0" >"$1"', path, targetOf(name, copied.length)]);
    copied.push(name);
  };
  for (const name of names.split(/\s+/)) await copy(nameOf(name));
  return copied;
};
