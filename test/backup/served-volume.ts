/** A volume of a dev cluster as an NBD socket, and folders' sizes, for the tests and the benchmark of backups. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { run, shoalBin } from '../e2e/cloud.ts';

export const mustRun = async (program: string, args: string[], env = {}) => {
  const { status, out, err } = await run(program, args, env);
  if (status !== 0) throw new Error(`${program} ${args.join(' ')}: ${err || out}`);
  return out;
};

export const serveVolume = async (data: string, volume: string) => {
  const socket = join(data, 'volume.sock');
  const args = [shoalBin, 'volume', 'serve', volume, '--socket', socket, '--data', data];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  let errors = '';
  child.stderr.on('data', (text) => {
    errors += text;
  });
  const closed = once(child, 'close');
  await Promise.race([once(child.stdout, 'data'), closed]);
  if (child.exitCode !== null) throw new Error(`Cannot serve ${volume}: ${errors}`);
  return {
    uri: `nbd+unix:///?socket=${socket}`,
    async [Symbol.asyncDispose]() {
      child.kill('SIGTERM');
      await closed;
    },
  };
};

/** Writes random data that depends only on the seed, to a file or an NBD URI. `job` has fio's options. */
export const writeRandom = (where: string, seed: number, job: Record<string, string | number>) => {
  const place = where.startsWith('nbd')
    ? { ioengine: 'nbd', uri: where }
    : { filename: where.replaceAll(':', '\\:') };
  const options = { name: 'write', rw: 'write', bs: '1M', ...place, ...job, randseed: seed };
  const fixed = ['--refill_buffers=1', '--scramble_buffers=0', '--end_fsync=1'];
  return mustRun('fio', [...Object.entries(options).map(([name, value]) => `--${name}=${value}`), ...fixed]);
};

export const folderBytes = (folder: string) =>
  globSync(join(folder, '**/*'))
    .map((path) => statSync(path))
    .reduce((sum, stats) => sum + (stats.isFile() ? stats.size : 0), 0);
