/** `format-1/` was written by release 0.7.0. Never write it again: every later release must open it as it is. */
import { createDecipheriv, hkdfSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { zstdDecompressSync } from 'node:zlib';
import test from 'ava';
import { unpack } from 'msgpackr';
import { openArchive } from '../../../agent/backup/archive/open-archive.ts';
import { sealedStore } from '../../../agent/backup/archive/sealed-store.ts';
import { fakeRuntime } from '../../fake/http.ts';
import { key, readBack } from './rig.ts';

const url = join(import.meta.dirname, 'format-1');
const chunks = ['first chunk', 'second chunk'];
const rowCount = 10;

test('the stored archive of format 1 opens', async (t) => {
  const archive = await openArchive(fakeRuntime(), { url, key });
  const [manifest] = (await archive.backups()).backups;
  t.like(manifest, { id: 'b1', clusterId: 'c1', release: '0.7.0', keys: { secret: 'cluster secret' } });
  t.deepEqual((await readBack({ url, key }, manifest)).map(String), chunks);
  const [, rows] = await Array.fromAsync(archive.parts(manifest));
  t.like(rows, { kind: 'rows', depth: 1, items: rowCount });
});

test('a reader written from docs/design/backup-format.md opens it too', (t) => {
  const derive = (salt, info) => Buffer.from(hkdfSync('sha256', Buffer.from(key, 'hex'), salt, info, 32));
  const object = (name) => {
    const bytes = readFileSync(join(url, name));
    const cipher = createDecipheriv(
      'aes-256-gcm',
      derive(bytes.subarray(0, 32), `object ${name}`),
      Buffer.alloc(12),
    );
    cipher.setAuthTag(bytes.subarray(-16));
    return Buffer.concat([cipher.update(bytes.subarray(32, -16)), cipher.final()]);
  };
  const bytesAt = ({ object: name, offset, bytes }) =>
    object(`clusters/c1/data/${name.slice(0, 2)}/${name}`).subarray(offset, offset + bytes);
  const framed = (bytes) => {
    if (bytes.length === 0) return [];
    const end = 4 + bytes.readUInt32BE(0);
    return [unpack(bytes.subarray(5, end)), ...framed(bytes.subarray(end))];
  };
  const itemsOf = ({ depth, blobs }) => {
    const items = blobs.flatMap((place) => framed(zstdDecompressSync(bytesAt(place))));
    return depth === 0 ? items : itemsOf({ depth: depth - 1, blobs: items });
  };

  t.is(
    JSON.parse(readFileSync(join(url, 'shoal-archive.json'), 'utf8')).keyCheck,
    derive('', 'key check').toString('hex'),
  );
  const [list, rows] = itemsOf(unpack(object('clusters/c1/backups/b1').subarray(1)).parts).map(itemsOf);
  t.deepEqual(
    list.map(({ place }) => String(bytesAt(place))),
    chunks,
  );
  t.deepEqual(
    rows.map(({ at }) => at),
    [...Array(rowCount).keys()],
  );
});

test.serial('reads that follow each other share a buffer', async (t) => {
  const buffers = new Set();
  const store = sealedStore(
    { get: async (_name, buffer) => void buffers.add(buffer), async getOriginal() {} },
    '',
  );
  for (const name of ['a', 'b']) await store.get(name);
  t.is(buffers.size, 1);
});
