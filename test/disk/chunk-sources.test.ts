/** Where a disk process gets chunks from: its caches, its own files and other owners. */
import { mkdtempDisposable, readdir, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { chunkIdOf } from '../../agent/chunk/chunk-name.ts';
import { hedgeMsDefault } from '../../agent/chunk/limits.ts';
import { openChunkCache } from '../../agent/disk/image/chunk-cache.ts';
import { imageFetchesMax } from '../../agent/disk/limits.ts';
import { openDirectChunks } from '../../agent/disk/link/direct-chunks.ts';
import { openHotSlots } from '../../agent/disk/pack/hot-slots.ts';
import { fail, hang, idOf, range, runtime, sleep, timed } from '../chunk/virtual-runtime.ts';
import { useVirtualTime } from '../fake/steady-time.ts';

useVirtualTime(test);

const bytes = Buffer.from(range(40_000).map((index) => index % 251));
const piece = { id: chunkIdOf(bytes), length: bytes.length };
const good = async () => ({ bytes });

const openDirect = (owners, readOwn = async () => false) => {
  const [asked, handlers] = [[], {}];
  const links = {
    handle: (method, handler) => (handlers[method] = handler),
    view: () => ({ ownersOf: () => ['self', ...Object.keys(owners)] }),
    request: ({ host }) => asked.push(host) && owners[host](),
  };
  return { ...openDirectChunks(runtime, { self: 'self', links, readOwn }), asked, handlers };
};

test('direct chunks: the next owner is asked when one fails, sends too little or is slow', async (t) => {
  const down = () => fail('UNREACHABLE');
  for (const [owners, hosts, outcome] of [
    [{}, '', [false, 0]],
    [{ a: good, b: good }, 'a', [true, 0]],
    [{ a: down, b: down }, 'a,b', [false, 0]],
    [{ a: async () => ({ bytes: bytes.subarray(1) }), b: good }, 'a,b', [true, 0]],
    [{ a: hang, b: good }, 'a,b', [true, hedgeMsDefault]],
    [{ a: () => sleep(2 * hedgeMsDefault).then(good), b: down }, 'a,b', [true, 2 * hedgeMsDefault]],
    [{ a: () => sleep(2 * hedgeMsDefault).then(down), b: good, c: good }, 'a,b', [true, hedgeMsDefault]],
  ]) {
    const { readRemote, asked } = openDirect(owners);
    const into = Buffer.alloc(bytes.length);
    t.deepEqual(await timed(() => readRemote(piece.id, 0, into)), outcome);
    await sleep(3 * hedgeMsDefault);
    t.deepEqual([asked.join(), into.equals(bytes)], [hosts, outcome[0]]);
  }
});

test('direct chunks: the fastest owner is asked first', async (t) => {
  const { readPiece, asked } = openDirect({ a: hang, b: () => sleep(5).then(good), c: good });
  for (const _ of range(3)) await readPiece(piece);
  t.deepEqual(asked, ['a', 'b', 'c', 'c']);
});

test('direct chunks: an own copy comes first, and stripes, encrypted pieces and bad copies are left to the agent', async (t) => {
  const own = openDirect({ a: good }, async (_id, at, into) => bytes.copy(into, 0, at) > 0);
  t.true(bytes.equals(await own.readPiece(piece)));
  for (const change of [{ isStripe: true }, { iv: 'iv' }, { id: idOf(1) }])
    t.is(await own.readPiece({ ...piece, ...change }), undefined);
  t.deepEqual(own.asked, []);
  const serve = (at) => own.handlers['disk.part']('a', { id: piece.id, at, length: 2 });
  t.deepEqual(await serve(7), { bytes: Buffer.of(7, 8) });
  await t.throwsAsync(serve(bytes.length), { code: 'NOT_FOUND', message: /2 bytes at 40000/ });
});

test('hot slots: a range is given only whole, and the least recently used slot gives way', (t) => {
  const slots = openHotSlots(2, 3);
  const get = (id, slot, count) => {
    const into = Buffer.alloc(2 * count);
    return slots.get(id, slot, into) && into.toString();
  };
  slots.keep('x', 5, Buffer.from('aabb'));
  slots.keep('x', 6, Buffer.from('bbcc'));
  t.deepEqual(
    [get('x', 5, 4), get('y', 5, 1), get('x', 5, 3), get('x', 5, 1)],
    [false, false, 'aabbcc', 'aa'],
  );
  slots.keep('y', 0, Buffer.from('dd'));
  t.deepEqual([get('x', 5, 1), get('x', 6, 1), get('x', 7, 1), get('y', 0, 1)], ['aa', false, 'cc', 'dd']);
});

test('image cache: a private file serves any range until it is damaged, and a full disk gets none', async (t) => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-cache-'));
  const directory = join(folder.path, 'a', 'cache');
  let [fetches, hasRoom] = [0, true];
  const content = {
    async *read() {
      fetches += 1;
      yield* [bytes.subarray(0, 100), bytes.subarray(100)];
    },
  };
  const read = await openChunkCache({ content, hasRoom: () => hasRoom }, directory);
  const fetchesFor = async (at, length, id = piece.id) => {
    const [before, into] = [fetches, Buffer.alloc(length)];
    await read({ ...piece, id }, at, into);
    t.true(into.equals(bytes.subarray(at, at + length)));
    return fetches - before;
  };
  t.is(await fetchesFor(0, 1), 1);
  hasRoom = false;
  // These push the first chunk out of memory.
  for (const other of range(imageFetchesMax)) t.is(await fetchesFor(5, 9, idOf(other)), 1);
  const [name, ...others] = await readdir(directory);
  t.deepEqual([(await stat(join(directory, name))).mode & 0o777, others], [0o600, []]);
  for (const at of [0, 16_000, 32_000, 39_000]) t.is(await fetchesFor(at, 1000), 0);
  await writeFile(join(directory, name), bytes.with(16_500, 255));
  t.is(await fetchesFor(16_000, 1000), 1);
  await t.throwsAsync(read({ ...piece, length: 40_001 }, 0, Buffer.alloc(1)), {
    code: 'DAMAGED',
    message: /40000 of 40001/,
  });
});
