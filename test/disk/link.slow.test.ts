/** Guest I/O on real hosts while no agent runs. */
import test from 'ava';
import { diskProcessIds } from '../../agent/disk/process/run-directory.ts';
import { GiB } from '../../proto/units.ts';
import { until } from '../until.ts';
import { startAgents } from './agents.ts';
import { runProgram } from './rig.ts';

test('links: with every agent dead, a disk is written, flushed, and read from other hosts', async (t) => {
  await using cluster = await startAgents(5);
  const { agents } = cluster;
  const [first, second] = agents;
  await first.call('create', { id: 'disk', projectId: 'p', sizeBytes: GiB });
  const qemu = async (uri, ...commands) => {
    const output = await runProgram('qemu-io', '-f', 'raw', uri, ...commands.flatMap((each) => ['-c', each]));
    t.notRegex(output, /failed/);
  };
  // Of 15 packs, some are nearly sure to have no copy on the reader's host.
  await qemu(await first.attach('disk'), 'write -P 7 0 30M', 'write -P 8 30M 30M');
  await first.call('release', 'disk');
  const uri = await second.attach('disk', 2);
  await until('every host has a disk process', () =>
    agents.every(({ dataDir }) => diskProcessIds(dataDir).length > 0),
  );
  await qemu(uri, 'write -f -P 9 60M 4k');

  await Promise.all(agents.map((agent) => agent.kill()));
  await qemu(
    uri,
    'read -P 7 0 30M',
    'read -P 8 30M 30M',
    'write -f -P 10 0 4k',
    'write -P 11 4k 4M',
    'flush',
  );
  await second.cutPower();
  const others = agents.filter((agent) => agent !== second);
  await Promise.all(others.map((agent) => agent.start()));
  const successor = await until('the disk is taken over', () => first.attach('disk', 3).catch(() => false));
  await qemu(successor, 'read -P 10 0 4k', 'read -P 11 4k 4M', 'read -P 9 60M 4k');
});
