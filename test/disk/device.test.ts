import test from 'ava';
import { openDevice } from '../../agent/disk/export/device.ts';
import { openExport } from '../../agent/disk/export/export.ts';
import { blockBytes } from '../../agent/disk/port.ts';

test('device: a partial write reads its block again only if that block was written meanwhile', async (t) => {
  const readsBeside = async (block) => {
    let reads = 0;
    const writer = {
      room() {},
      write() {},
      read: async () => ++reads === 1 && device.write(block * blockBytes, Buffer.alloc(blockBytes)),
    };
    const device = openDevice({
      sizeBytes: () => 3 * blockBytes,
      writer: () => writer,
      waitFor: (work) => work,
    });
    await device.write(blockBytes, Uint8Array.of(1));
    return reads;
  };
  t.deepEqual(await Promise.all([0, 1, 2].map(readsBeside)), [1, 2, 1]);
});

test('export: it has one status timer however often it is started, and none once it is closed', async (t) => {
  const pending = new Set();
  const after = () => {
    const cancel = () => pending.delete(cancel);
    pending.add(cancel);
    return cancel;
  };
  const parts = { runtime: { timers: { after } }, records: { get: () => new Promise(() => {}) } };
  const follower = openExport(parts, { request: { diskId: 'd', follow: true } }, { changed() {} });
  follower.start();
  follower.start();
  t.is(pending.size, 1);
  await follower.close(new Error('closed'));
  t.is(pending.size, 0);
});
