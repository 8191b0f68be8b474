import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import manifest from '../../package.json' with { type: 'json' };
import { errorTable } from '../../proto/error.ts';

const bin = fileURLToPath(new URL('../../cli/bin.js', import.meta.url));
const shoal = (...args: string[]) => spawnSync(process.execPath, [bin, ...args], { encoding: 'utf8' });

test('shoal: help names every noun', (t) => {
  const help = execFileSync(process.execPath, [bin, '--help'], { encoding: 'utf8' });
  for (const noun of [
    'init',
    'join',
    'agent',
    'host',
    'layout',
    'health',
    'invite',
    'event',
    'object',
    'image',
    'server',
    'dev',
  ])
    t.regex(help, new RegExp(`^ {2}${noun}\\b`, 'm'));
});

test('shoal: a wrong word is one line on standard error and exit status 2', (t) => {
  const { status, stdout, stderr } = shoal('frob');
  t.is(status, errorTable.BAD_REQUEST.exit);
  t.is(stdout, '');
  t.is(stderr.trim().split('\n').length, 1);
});

test('shoal: a dev cluster that is not there is exit status 3', (t) => {
  const { status, stderr } = shoal('dev', 'status', '--data', '/nonexistent');
  t.is(status, errorTable.NOT_FOUND.exit);
  t.regex(stderr, /^shoal: Cannot find a dev cluster/);
});

test('shoal: an agent that does not answer is exit status 6', (t) => {
  const { status, stderr } = spawnSync(process.execPath, [bin, 'host', 'list'], {
    encoding: 'utf8',
    env: {
      ...process.env,
      OS_AUTH_URL: 'http://127.0.0.1:9/identity/v3',
      OS_USERNAME: 'u',
      OS_PASSWORD: 'p',
    },
  });
  t.is(status, errorTable.UNREACHABLE.exit);
  t.is(stderr, 'shoal: Cannot log in: no agent answers at http://127.0.0.1:9\n');
});

test('shoal: --version prints the release', (t) => t.is(shoal('--version').stdout, `${manifest.version}\n`));

test('shoal: a closed pipe ends it quietly, and a full disk with one line', (t) => {
  const help = (redirect) =>
    spawnSync('bash', ['-o', 'pipefail', '-c', `"$0" "$1" --help ${redirect}`, process.execPath, bin], {
      encoding: 'utf8',
    });
  t.like(help('| true'), { status: 0, stderr: '' });
  t.regex(help('>/dev/full').stderr, /^shoal: Cannot write the output: .*\n$/);
});

test('shoal: a permission error says what to do', (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-denied-'));
  chmodSync(folder.path, 0o500);
  // Without these capabilities, root is bound by file permissions too.
  const asUser = process.getuid() === 0 ? ['setpriv', '--bounding-set=-dac_override,-dac_read_search'] : [];
  const command = [...asUser, process.execPath, bin, 'dev', 'up', '--data', join(folder.path, 'data')];
  const { status, stderr } = spawnSync('env', command, { encoding: 'utf8' });
  t.is(status, errorTable.FORBIDDEN.exit);
  t.regex(stderr, /permission denied\. Run the command with sudo/);
});
