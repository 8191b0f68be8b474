/**
 * `npm run soak`: sets the machine up, and runs `isolated.ts` in namespaces of its own. It has no route out there, and its
 * processes, mounts and links end with it. Exit status 0: passed, 1: failed, 2: could not start, 130: interrupted.
 */
import { spawn, spawnSync } from 'node:child_process';
import { appendFileSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { installPackages, systemPackages } from '../../cli/system-packages.ts';
import { loopDisksMissing } from '../agents/loop-disk.ts';
import { guestImage } from '../guest/guest.ts';
import { parseOptions, usage } from './options.ts';

const namespaces = ['--net', '--mount', '--pid', '--fork', '--mount-proc', '--kill-child'];
/** The shell stays as process 1, and reaps orphans. */
const init = 'ip link set lo up && mount -t tmpfs run /run && mount -t tmpfs shm /dev/shm && "$@"; exit $?';

const setUp = async () => {
  const options = parseOptions(process.argv.slice(2));
  if (process.getuid?.() !== 0) throw new Error('it needs root, for loop devices and namespaces');
  const { runtime, guest, test, slow } = systemPackages;
  const { xfsprogs, faketime } = { ...test, ...slow };
  const missing = installPackages({ ...runtime, ...guest, xfsprogs, faketime }, console.log);
  if (missing.length > 0) throw new Error(`packages are missing: apt-get install ${missing.join(' ')}`);
  const obstacle = loopDisksMissing();
  if (obstacle) throw new Error(obstacle);
  if (spawnSync('unshare', [...namespaces, 'true']).status !== 0)
    throw new Error('this machine makes no namespaces');
  mkdirSync(dirname(options.report), { recursive: true });
  appendFileSync(options.report, '');
  await guestImage((line) => console.log(`Guest image: ${line}`));
  return options;
};

if (process.argv.includes('--help')) {
  console.log(`Usage: ${usage}\nSee docs/design/chaos.md.`);
  process.exit(0);
}
const options = await setUp().catch(({ message }) => {
  console.error(`Cannot run the soak: ${message}\nUsage: ${usage}`);
  process.exit(2);
});
const program = [
  process.execPath,
  '--no-warnings',
  join(import.meta.dirname, 'isolated.ts'),
  JSON.stringify(options),
];
// Detached, so that Ctrl-C does not reach the agents. The end of its input stops it, also if this process is killed.
const child = spawn('unshare', [...namespaces, 'sh', '-c', init, 'soak', ...program], {
  detached: true,
  stdio: ['pipe', 'inherit', 'inherit'],
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.stdin.end());
child.once('exit', (status) => process.exit(status ?? 1));
