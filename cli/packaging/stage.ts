/** Assembles a self-contained installation from this checkout: the build, its runtime libraries and Node. Needs no network. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { build, sourceRoot } from './build.ts';
import { buildManual } from './build-manual.ts';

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
  buildManual(join(target, 'dist'));
  const nodeLicense = `node_modules/node/node_modules/node-${process.platform}-${process.arch}/LICENSE`;
  // npm skips optional packages for other platforms, and a second `npm install` deletes Node's licence.
  const installed = [nodeLicense, ...runtimePackages()].filter((path) => existsSync(join(sourceRoot, path)));
  for (const path of ['package.json', 'LICENSE', 'install.sh', 'cli/bin.js', ...installed])
    cpSync(join(sourceRoot, path), join(target, path), { recursive: true, filter: isNeeded });
};

/** Such an installation as one file, in a folder `shoal`. Returns its path. */
export const buildTarball = (file?: string): string => {
  using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-tarball-'));
  stage(join(work.path, 'shoal'));
  const path = resolve(file ?? `shoal_${manifest.version}_${process.platform}-${process.arch}.tar.gz`);
  execFileSync('tar', ['-czf', path, '--owner=0', '--group=0', '--mode=go=rX', '-C', work.path, 'shoal']);
  return path;
};
