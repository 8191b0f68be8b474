/** Assembles a self-contained installation from this checkout: the build, its runtime libraries and Node. Needs no network. */
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { build, sourceRoot } from './build.ts';

/** Paths of the packages that are needed at run time. */
const runtimePackages = (): string[] => {
  const lock = JSON.parse(readFileSync(join(sourceRoot, 'package-lock.json'), 'utf8')) as {
    readonly packages: Readonly<Record<string, { readonly dev?: boolean }>>;
  };
  return Object.entries(lock.packages)
    .filter(([path, { dev }]) => path !== '' && !dev && !path.includes('esbuild'))
    .map(([path]) => path);
};

/** Leaves out nested packages (the lock file lists them separately), other platforms' binaries, types and source maps. */
const isNeeded = (path: string): boolean => {
  const name = basename(path);
  if (basename(dirname(path)) === 'prebuilds') return name === `${process.platform}-${process.arch}`;
  return name !== 'node_modules' && !/\.(bare|map|d\.[cm]?ts)$/.test(name);
};

export const stage = (target: string): void => {
  build(join(target, 'dist'));
  const nodeLicense = `node_modules/node/node_modules/node-${process.platform}-${process.arch}/LICENSE`;
  // npm skips optional packages for other platforms, and a second `npm install` deletes Node's licence.
  const installed = [nodeLicense, ...runtimePackages()].filter((path) => existsSync(join(sourceRoot, path)));
  for (const path of ['package.json', 'LICENSE', 'install.sh', 'cli/bin.js', ...installed])
    cpSync(join(sourceRoot, path), join(target, path), { recursive: true, filter: isNeeded });
};
