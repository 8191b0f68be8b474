/** The doctor tries a write in each directory that a host can be given. A file system that has failed still has room and permissions. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { HostSettings } from '../../agent/cluster/settings/host-schema.ts';
import { logDirectoryOf } from '../../agent/disk/process/run-directory.ts';
import { run, shoalBin } from '../e2e/cloud.ts';
import { tempDirectory } from '../peer/cluster.ts';
import { takePorts } from '../ports.ts';

test('doctor: each directory of a host that refuses a write fails its check', async (t) => {
  const top = await tempDirectory(t);
  const [data, drive, ...chunks] = ['data', 'drive', 'one', 'other'].map((name) => join(top, name));
  const logs = logDirectoryOf(join(drive, `shoal-${'0'.repeat(16)}`));
  for (const path of [data, logs, ...chunks]) mkdirSync(path, { recursive: true });
  symlinkSync(logs, logDirectoryOf(data));
  const directories = { chunkDirectories: chunks, diskLogDirectory: drive };
  t.deepEqual(
    Object.keys(HostSettings.properties).filter((name) => /director/i.test(name)),
    Object.keys(directories),
  );
  const host = { version: 1, hostId: 'id', name: 'a', zone: 'a', region: 'RegionOne', profile: 'lan' };
  const config = {
    ...host,
    address: '127.0.0.1',
    port: await takePorts(10),
    capacityBytes: 1,
    ...directories,
  };
  writeFileSync(join(data, 'config.json'), JSON.stringify(config));

  const limited = ['-c', 'trap "" XFSZ; ulimit -f 0; exec "$@"', '-', process.execPath, shoalBin];
  const { status, out } = await run('bash', [...limited, 'doctor', '--data', data, '--output', 'json']);
  const failed = JSON.parse(out).filter((check) => check.status === 'fail');
  t.is(status, 1);
  for (const path of [data, ...Object.values(directories).flat()])
    t.true(
      failed.some(({ detail }) => detail.startsWith(`Cannot write to ${path}`)),
      path,
    );
});
