import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { mkdtempDisposable, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { layerChanges, openLayer } from '../../agent/hypervisor/disk-layer.ts';
import { hasCode } from '../../proto/error.ts';
import { prng } from '../sim/prng.ts';
import { lacking, skipIf } from '../skip.ts';

skipIf(test, lacking('qemu-utils'))(
  'a layer reads as QEMU reads it, and a damaged one stays within its size',
  async (t) => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-layer-'));
    const run = (program, ...args) => execFileSync(program, args, { cwd: folder.path });
    const path = (name) => join(folder.path, name);
    writeFileSync(path('base'), Buffer.alloc(300_032, 9));
    run('qemu-img', 'create', '-q', '-f', 'qcow2', '-b', 'base', '-F', 'raw', 'layer', '1M');
    run(
      'qemu-io',
      '-c',
      'write -P 1 512k 128k',
      '-c',
      'write -P 2 4k 4k',
      '-c',
      'write -z 128k 64k',
      'layer',
    );
    run('qemu-img', 'convert', '-O', 'raw', 'layer', 'expected');
    const read = async (below) => {
      await using file = await open(path('layer'));
      const layer = await openLayer(file);
      const changes = await Array.fromAsync(layerChanges(layer, below));
      let end = 0;
      for (const { offset, bytes, zeroBytes = bytes.length } of changes) {
        t.true(offset >= end && offset % 4096 === 0 && zeroBytes % 4096 === 0);
        end = offset + zeroBytes;
      }
      t.true(end <= layer.sizeBytes);
      return changes;
    };
    const whole = await read({ baseFile: path('base'), baseFormat: 'raw' });
    t.true(
      Buffer.concat(whole.map((change) => change.bytes ?? Buffer.alloc(change.zeroBytes))).equals(
        readFileSync(path('expected')),
      ),
    );
    t.deepEqual(
      (await read('unchanged')).map(({ offset }) => offset / 1024),
      [0, 128, 512],
    );

    const good = readFileSync(path('layer'));
    const top = Number(good.readBigUInt64BE(40));
    const places = [0, top, Number(good.readBigUInt64BE(top) & 0xffffffffn)];
    for (let seed = 1; seed <= 100; seed++) {
      const [random, bytes] = [prng(seed), Buffer.from(good)];
      for (let left = 3; left > 0; left--) bytes[places[random.int(3)] + random.int(80)] = random.int(256);
      writeFileSync(path('layer'), bytes);
      await read('zeros').catch((error) => t.true(hasCode(error, 'INTERNAL'), `seed ${seed}: ${error}`));
    }
  },
);
