/**
 * Builds the manual's site with VitePress, which `docs/.vitepress/` configures. Each file of the result is compressed
 * with gzip, which makes the site a quarter of its size. `agent/panel/serve.ts` unpacks a file when it is first requested.
 */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { sourceRoot } from './build.ts';
import { manualFiles } from './manual-pages.ts';

const generator = join(sourceRoot, 'node_modules/vitepress/bin/vitepress.js');

const write = (path: string, content: string | Buffer): void => {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
};

/** Writes `manual/` in a build. Without the development dependencies, it says so and writes nothing. */
export const buildManual = (dist: string): void => {
  if (!existsSync(generator)) {
    console.error('The manual is left out, because VitePress is not installed. To include it, run "npm ci".');
    return;
  }
  using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-manual-'));
  for (const [path, content] of manualFiles(sourceRoot))
    write(join(work.path, /\.(md|png)$/.test(path) ? '' : 'public', path), content);
  cpSync(join(sourceRoot, 'agent/panel/page/icon.svg'), join(work.path, 'public/icon.svg'));
  const config = JSON.stringify(join(sourceRoot, 'docs/.vitepress/config.ts'));
  write(join(work.path, '.vitepress/config.js'), `export { default } from ${config};`);
  cpSync(join(sourceRoot, 'docs/.vitepress/theme'), join(work.path, '.vitepress/theme'), { recursive: true });
  write(join(work.path, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(sourceRoot, 'node_modules'), join(work.path, 'node_modules'));
  execFileSync(process.execPath, [generator, 'build'], { cwd: work.path, stdio: 'pipe', encoding: 'utf8' });

  const [site, target] = [join(work.path, '.vitepress/dist'), join(dist, 'manual')];
  rmSync(target, { recursive: true, force: true });
  for (const entry of readdirSync(site, { recursive: true, withFileTypes: true })) {
    const file = join(entry.parentPath, entry.name);
    if (entry.isFile()) write(join(target, `${relative(site, file)}.gz`), gzipSync(readFileSync(file)));
  }
};
