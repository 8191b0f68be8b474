/** Packaging commands: `build`, `manual`, `stage DIR`, `tarball [FILE]` and `deb [FILE]`. */
import { join, resolve } from 'node:path';
import { build, sourceRoot } from './build.ts';
import { buildManual } from './build-manual.ts';
import { bundleCheckout } from './bundle-programs.ts';
import { buildTarball, stage } from './stage.ts';

const [command, path] = process.argv.slice(2);
const dist = join(sourceRoot, 'dist');

if (command === 'build') {
  build(dist);
  bundleCheckout(sourceRoot);
  buildManual(dist);
} else if (command === 'manual') buildManual(dist);
else if (command === 'stage' && path) stage(resolve(path));
else if (command === 'tarball') console.log(buildTarball(path));
else if (command === 'deb') console.log((await import('./deb.ts')).buildDeb(path));
else {
  console.error('Usage: main.ts build | manual | stage DIR | tarball [FILE] | deb [FILE]');
  process.exitCode = 2;
}
