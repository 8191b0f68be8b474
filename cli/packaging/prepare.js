// npm runs this after `npm ci`, before `npm pack`, and in its temporary clone when it installs from a git URL.
// It is JavaScript because the project's own Node may not be installed yet.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';

const node = 'node_modules/node/bin/node';
// Standard output belongs to `npm pack`.
const run = (program, ...args) => execFileSync(program, args, { stdio: ['ignore', 2, 2] });

/**
 * For `npm install -g GIT_URL`, npm starts a second npm to install the clone's dependencies. That one inherits `-g`, so
 * it installs none and instead replaces the destination with a link to the clone, which is about to be deleted.
 * This restores the destination. Having `bundleDependencies` in package.json makes npm wait for that before it unpacks
 * any dependency there.
 */
const restoreGlobalDestination = () => {
  const { npm_config_global_prefix: prefix, npm_package_resolved: source } = process.env;
  if (!prefix || !source?.includes('/_cacache/tmp/git-clone')) return;
  const destination = join(prefix, 'lib/node_modules/shoal');
  if (!existsSync(destination) || realpathSync(destination) !== process.cwd()) return;
  unlinkSync(destination);
  mkdirSync(destination);
};

// That second npm sets this variable. The first one runs this script again afterwards.
if (!process.env._PACOTE_NO_PREPARE_) {
  restoreGlobalDestination();
  if (!existsSync(node)) {
    const local = ['--global=false', '--location=project', '--dry-run=false'];
    run('npm', 'ci', '--include=dev', '--ignore-scripts', ...local);
    run('npm', 'rebuild', 'node', ...local);
  }
  run(node, '--disable-warning=ExperimentalWarning', 'cli/packaging/main.ts', 'build');
}
