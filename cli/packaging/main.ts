/** Packaging commands: `build`, `stage DIR` and `deb [FILE]`. */
import { join, resolve } from 'node:path';
import { build, sourceRoot } from './build.ts';
import { stage } from './stage.ts';

const [command, path] = process.argv.slice(2);

if (command === 'build') build(join(sourceRoot, 'dist'));
else if (command === 'stage' && path) stage(resolve(path));
else if (command === 'deb') console.log((await import('./deb.ts')).buildDeb(path));
else {
  console.error('Usage: main.ts build | stage DIR | deb [FILE]');
  process.exitCode = 2;
}
