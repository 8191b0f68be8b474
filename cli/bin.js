#!/usr/bin/env node
// Entry point of the `shoal` command. shoal needs Node 26; an older Node hands over to the one in the package.
import { spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import module, { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';

const runHere = async () => {
  // The cache is per user, because another user could plant code in a shared one.
  const cache = process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache');
  process.env.NODE_COMPILE_CACHE ??= join(cache, 'shoal', 'node');
  module.enableCompileCache(process.env.NODE_COMPILE_CACHE);
  // A checkout runs its sources. A package has only the build.
  const source = new URL('./main.ts', import.meta.url);
  const main = existsSync(source) ? source : new URL('../dist/cli/main.js', import.meta.url);
  await import(new URL('./bundled.js', main));
  await import(main);
};

const runInOwnNode = () => {
  const node = join(dirname(createRequire(import.meta.url).resolve('node/package.json')), 'bin', 'node');
  if (!existsSync(node)) {
    console.error('shoal: Node 26 is missing. Install it, or reinstall shoal with install scripts allowed.');
    process.exit(1);
  }
  // An old Node cannot exec. With setpriv, the child at least ends when this process is killed.
  const endWithParent = ['--pdeathsig', 'KILL'];
  const prefix =
    spawnSync('setpriv', [...endWithParent, 'true']).status === 0 ? ['setpriv', ...endWithParent] : [];
  const [program, ...args] = [...prefix, node, ...process.argv.slice(1)];
  const child = spawn(program, args, { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal));
  child.on('exit', (code) => process.exit(code ?? 1));
};

if (Number.parseInt(process.versions.node, 10) >= 26) await runHere();
else runInOwnNode();
