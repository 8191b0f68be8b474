/** What `shoal init --chunks` refuses. `cluster/admin-socket.test.ts` runs an agent with two directories. */
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { Value } from 'typebox/value';
import { HostSettings } from '../../agent/cluster/settings/host-schema.ts';
import { errorTable } from '../../proto/error.ts';
import { run, shoalBin } from '../e2e/cloud.ts';

test('shoal init: a chunk directory must be named and exist', async (t) => {
  await using root = await mkdtempDisposable(join(tmpdir(), 'shoal-disks-'));
  const init = (disk) =>
    run(process.execPath, [shoalBin, 'init', '--data', join(root.path, 'data'), '--chunks', disk]);

  const refused = await init(join(root.path, 'a'));
  t.is(refused.status, errorTable.BAD_REQUEST.exit);
  t.regex(refused.err, /Cannot use --chunks \S+a: it is not a directory\. Create or mount it/);
  t.regex((await init('')).err, /--chunks: it names no directory/);
  t.false(Value.Check(HostSettings.properties.chunkDirectories, [root.path, '']));
});
