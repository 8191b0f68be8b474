import { join } from 'node:path';
import test from 'ava';
import Hypercore from 'hypercore';
import { proveBlock, verifyBlock } from '../../agent/journal/block-proof.ts';
import { openLog, signLogName } from '../../agent/journal/log.ts';
import { newHostKey } from '../../agent/peer/host-key.ts';
import { newClusterId } from '../../proto/ids.ts';
import { recordingRuntime, tempDirectory } from '../peer/cluster.ts';

test('proof: each block verifies at its own place in its own log, and nowhere else', async (t) => {
  const [key, clusterId] = [newHostKey(), newClusterId()];
  const name = signLogName(key, clusterId, 1);
  const storage = Hypercore.defaultStorage(join(await tempDirectory(t), 'cores'));
  const { core } = await openLog({ ...recordingRuntime().runtime, storage }, { clusterId, name, key });
  t.teardown(() => core.close().then(() => storage.close()));
  const refuses = (...args) => t.throwsAsync(verifyBlock(clusterId, ...args), { code: 'DAMAGED' });

  for (let length = 1; length <= 7; length++) {
    await core.append(Buffer.from(`block ${length - 1}`));
    for (let index = 0; index < length; index++) {
      const proof = await proveBlock(core, index);
      t.is(String(await verifyBlock(clusterId, name, index, proof)), `block ${index}`);
      await refuses(name, index + 1, proof);
      await refuses(name, index, { ...proof, block: 'Zm9yZ2Vk' });
      await refuses(signLogName(key, clusterId, 2), index, proof);
    }
  }

  // True roots and a true signature, with a block that hangs on none of them.
  const [first, last] = [await proveBlock(core, 0), await proveBlock(core, 6)];
  const roots = [last.roots[0], ...first.roots];
  await refuses(name, 1, { ...first, block: 'Zm9yZ2Vk', path: [], roots });
});
