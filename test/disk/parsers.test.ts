/** Seeded property tests of what takes bytes apart: log records, NBD, and qcow2. */
import { readFileSync, writeFileSync } from 'node:fs';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import test from 'ava';
import { saltBytes } from '../../agent/disk/cipher.ts';
import { openQcow2 } from '../../agent/disk/image/qcow2.ts';
import { encodeHead, encodeWriteHead, scanLog } from '../../agent/disk/log/format.ts';
import { encodeNode, entriesOf, openNodeDecoder } from '../../agent/disk/map/node.ts';
import { serveConnection } from '../../agent/disk/nbd/connection.ts';
import { codec } from '../../proto/codec.ts';
import { hasCode, ShoalError } from '../../proto/error.ts';
import { prng } from '../sim/prng.ts';
import { lacking, skipIf } from '../skip.ts';
import { runProgram } from './rig.ts';

const seeds = (count) => Array.from({ length: count }, (_, index) => prng(index + 1));

test('log: a cut or a flipped bit yields whole records before it, and never a wrong one', (t) => {
  for (const random of seeds(300)) {
    const seed = random.int(2 ** 32);
    const records = [];
    let log = Buffer.alloc(0);
    for (let left = 1 + random.int(5); left > 0; left--) {
      const [block, count] = [random.int(2 ** 34), 1 + random.int(5)];
      const data = Buffer.alloc(random.chance(0.3) ? 0 : count * 4096, random.int(256));
      const head = data.length
        ? encodeWriteHead(seed, log.length, block, data)
        : encodeHead(seed, log.length, 'zero', block, count);
      const seen = data.length
        ? Array.from({ length: count }, (_, index) => `write ${block + index}`)
        : [`zero ${block} ${count}`];
      const padding = data.length ? [log.length + 16 + 4 * count, log.length + head.length] : [0, 0];
      log = Buffer.concat([log, head, data]);
      records.push({ end: log.length, seen, padding });
    }
    const scan = (bytes, withSeed = seed) => {
      const seen = [];
      const visitor = {
        write: (block) => seen.push(`write ${block}`),
        zero: (block, count) => seen.push(`zero ${block} ${count}`),
      };
      return { ...scanLog(withSeed, bytes, 0, visitor), seen };
    };
    const before = (at, stop) => {
      const whole = records.filter(({ end }) => end <= at);
      return { end: whole.at(-1)?.end ?? 0, stop, seen: whole.flatMap(({ seen }) => seen) };
    };
    const at = random.chance(0.5) ? random.int(log.length) : (records.at(-2)?.end ?? 0) + random.int(16);
    t.deepEqual(scan(log.subarray(0, at)), before(at, 'short'));
    t.deepEqual(scan(log, seed + 1), before(0, 'damaged'));
    t.like(scan(Buffer.concat([log, encodeHead(seed, log.length, 'end')])), { stop: 'closed' });
    log[at] ^= 1 << random.int(8);
    const isPadding = records.some(({ padding: [from, to] }) => at >= from && at < to);
    t.deepEqual(scan(log), isPadding ? before(log.length, 'short') : before(at, 'damaged'));
  }
});

const number = (value, bytes) => Buffer.from(value.toString(16).padStart(2 * bytes, '0'), 'hex');
const option = (kind, ...data) =>
  Buffer.concat([Buffer.from('IHAVEOPT'), number(kind, 4), number(Buffer.concat(data).length, 4), ...data]);
const request = (command, cookie, offset, length, flags = 0) =>
  Buffer.concat([
    number(0x25609513, 4),
    number(flags, 2),
    number(command, 2),
    number(cookie, 8),
    number(offset, 8),
    number(length, 4),
  ]);
const diskBytes = 8192;

/** Sends the bytes in random pieces, and resolves when the server has closed the connection. */
const converse = async (random, input) => {
  const [disk, output, calls, bugs] = [Buffer.alloc(diskBytes), [], [], []];
  const range = (offset, length) => {
    if (offset + length > diskBytes) throw new ShoalError('RANGE_NOT_SATISFIABLE', 'past the end');
    return disk.subarray(offset, offset + length);
  };
  const device = {
    sizeBytes: async () => diskBytes,
    read: async (offset, length) => Buffer.from(range(offset, length)),
    write: async (offset, bytes) => range(offset, bytes.length).set(bytes),
    trim: async (offset, length) => void range(offset, length).fill(0),
    zero: async (offset, length) => void range(offset, length).fill(0),
    flush: async () => void calls.push('flush'),
    allocation: async (offset, length) => [{ length: range(offset, length).length, isHole: false }],
  };
  const socket = new Duplex({
    read() {},
    write(piece, _encoding, done) {
      output.push(piece);
      done();
    },
  });
  const served = serveConnection(socket, device, {
    info() {},
    error: (_message, { error }) => bugs.push(error),
  });
  for (let at = 0; at < input.length;) {
    const end = at + 1 + random.int(random.pick([4, 500]));
    socket.push(input.subarray(at, end));
    at = end;
  }
  socket.push(null);
  await served;
  return { disk, output: Buffer.concat(output), calls, bugs };
};

test('nbd: requests take effect however they are cut, and each gets its own reply', async (t) => {
  for (const random of seeds(50)) {
    const [offset, length] = [random.int(4096), 1 + random.int(4096)];
    const payload = Buffer.alloc(length, 1 + random.int(255));
    const input = Buffer.concat([
      ...[number(3, 4), option(1, Buffer.from('any name'))],
      ...[request(1, 1, offset, length, 1), payload],
      ...[request(1, 2, diskBytes, length), payload],
      ...[
        request(0, 3, offset, length),
        request(99, 4, 0, 0),
        request(2, 5, 0, 0),
        request(4, 6, 0, diskBytes),
      ],
    ]);
    const { disk, output, calls } = await converse(random, input);
    t.true(disk.subarray(offset, offset + length).equals(payload));
    t.deepEqual(calls, ['flush']);
    const reply = (cookie, error, data = Buffer.alloc(0)) =>
      Buffer.concat([number(0x67446698, 4), number(error, 4), number(cookie, 8), data]);
    const replies = [reply(1, 0), reply(2, 28), reply(3, 0, payload), reply(4, 22)];
    t.true(replies.every((each) => output.includes(each)));
    t.is(output.length, 18 + 10 + Buffer.concat(replies).length);
  }
});

test('nbd: a damaged conversation ends without an internal error', async (t) => {
  const context = [number(0, 4), number(1, 4), number(15, 4), Buffer.from('base:allocation')];
  const sound = Buffer.concat([
    ...[
      number(3, 4),
      option(3),
      option(8),
      option(9, ...context),
      option(10, ...context),
      option(7, number(0, 6)),
    ],
    ...[
      request(1, 1, 0, 4),
      Buffer.alloc(4),
      request(0, 2, 0, 512),
      request(7, 3, 0, 512),
      request(6, 4, 0, 9),
      request(3, 5, 0, 0),
    ],
  ]);
  t.deepEqual((await converse(prng(0), sound)).calls, ['flush']);
  for (const random of seeds(500)) {
    const input = Buffer.from(sound);
    for (let left = 1 + random.int(3); left > 0; left--)
      input[random.int(input.length)] = random.pick([0, 1, 255, random.int(256)]);
    t.deepEqual((await converse(random, input)).bugs, []);
  }
});

skipIf(test, lacking('qemu-utils'))(
  'qcow2: a damaged image reads as something or is called damaged',
  async (t) => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-qcow2-'));
    const [raw, path] = [join(folder.path, 'raw'), join(folder.path, 'qcow2')];
    writeFileSync(raw, Buffer.alloc(8192, 'text'));
    let refusals = 0;
    for (const compression of ['zlib', 'zstd']) {
      await runProgram(
        'qemu-img',
        'convert',
        '-c',
        '-f',
        'raw',
        '-O',
        'qcow2',
        '-o',
        `cluster_size=1024,compression_type=${compression}`,
        raw,
        path,
      );
      const sound = readFileSync(path);
      const used = [...sound.keys()].filter((at) => at < 112 || sound[at] !== 0);
      for (const random of seeds(300)) {
        const bytes = Buffer.from(sound);
        for (let left = 1 + random.int(3); left > 0; left--) bytes[random.pick(used)] = random.int(256);
        const read = async (offset, into) => into.fill(0).set(bytes.subarray(offset, offset + into.length));
        await openQcow2({ sizeBytes: bytes.length, read })
          .then((image) => Promise.all([image.read(0, Buffer.alloc(8192)), image.nextData(0, 8192)]))
          .catch((error) => (hasCode(error, 'DAMAGED') ? refusals++ : t.fail(error.stack)));
      }
    }
    t.true(refusals > 100);
  },
);

test('block map node: one with a malformed pack is damaged', (t) => {
  const pack = { id: 'ab'.repeat(32), salt: Buffer.alloc(saltBytes), slots: 1, key: null };
  const decode = (change) =>
    openNodeDecoder()(encodeNode([{ start: 0, count: 1, slot: 0, pack: { ...pack, ...change } }]), pack);
  t.is(decode({}).packs[0].id, pack.id);
  for (const change of [{ id: 'ab' }, { salt: Buffer.alloc(1) }, { slots: 0.5 }, { key: 1 }])
    t.throws(() => decode(change), { code: 'DAMAGED' });
});

test('block map node: a pack table gives back its packs and keys, and a malformed one is damaged', (t) => {
  const packOf = (byte, key) => ({
    id: byte.repeat(32),
    salt: new Uint8Array(saltBytes).fill(byte),
    slots: 1022,
    key,
  });
  const [own, decode] = [packOf('09', null), openNodeDecoder()];
  const entries = [packOf('01', 'p/1'), null, own, packOf('02', null), packOf('03', 'q/2')].map(
    (pack, index) => ({
      start: index * 2 ** 31,
      count: 1 + index,
      pack,
      slot: index,
    }),
  );
  const unnamed = entries.map((entry) =>
    entry.pack === own ? { ...entry, pack: { ...own, id: '' } } : entry,
  );
  t.deepEqual(entriesOf(decode(encodeNode(unnamed, 0), own)), entries);
  const [rows, none] = [Buffer.alloc(48), Buffer.alloc(0)];
  for (const node of [
    [null, none],
    [{ rows }, none],
    [{ rows, keys: [1] }, none],
    [{ rows: rows.subarray(1), keys: [] }, none],
    [[], { wide: Buffer.alloc(8) }],
  ])
    t.throws(() => decode(codec('node').encode(node), own), { code: 'DAMAGED' });
});

test('qcow2: what lies beyond the end of the image reads as zeros', async (t) => {
  // An empty image of 512 bytes: magic, version, cluster bits, size, and the length and offset of the L1 table.
  const file = Buffer.alloc(8192);
  for (const [at, value] of Object.entries({ 0: 0x514649fb, 4: 2, 20: 12, 28: 512, 36: 1, 44: 4096 }))
    file.writeUInt32BE(value, Number(at));
  const image = await openQcow2({ sizeBytes: file.length, read: async (at, into) => file.copy(into, 0, at) });
  const into = Buffer.alloc(1024, 1);
  await image.read(0, into);
  t.deepEqual(into, Buffer.alloc(1024));
});

test('nbd: the header and the data of a reply leave in one write', async (t) => {
  const writes = [];
  const socket = new Duplex({
    read() {},
    writev(parts, done) {
      writes.push(Buffer.concat(parts.map(({ chunk }) => chunk)).length);
      done();
    },
  });
  socket.push(Buffer.concat([number(3, 4), option(1), request(0, 1, 0, 512), request(2, 2, 0, 0)]));
  await serveConnection(
    socket,
    { sizeBytes: async () => diskBytes, read: async () => Buffer.alloc(512) },
    {},
  );
  t.is(writes.at(-1), 16 + 512);
});
