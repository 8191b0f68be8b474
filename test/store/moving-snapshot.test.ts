/** The check of a store that is written meanwhile. */
import { readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { logBytesMax, smallStoreBytesMax, snapshotCommitsMax } from '../../agent/store/limits.ts';
import { header, meta, node, pageFlags, tree } from '../../agent/store/lmdb-file.ts';
import { dropSum, openKeyValue } from '../../agent/store/lmdb-key-value.ts';
import { closedSnapshot } from '../../agent/store/moving-snapshot.ts';
import { storeFault, sumFault } from '../../agent/store/store-fault.ts';
import { tempDirectory } from '../peer/cluster.ts';
import { prng } from '../sim/prng.ts';

const { signal } = new AbortController();
const pageBytes = 4_096;
const count = 120;
/** Long keys make a tree of three levels from few entries. */
const keyOf = (index: number): Buffer => Buffer.from(String(index).padStart(4, '0').padEnd(500, '.'));
const restless = { ...closedSnapshot, isOld: () => true };

const fill = async (t: ExecutionContext): Promise<{ directory: string; path: string }> => {
  const directory = await tempDirectory(t);
  const store = openKeyValue({ directory });
  await store.transact((writer) => {
    for (let index = 0; index < count; index++)
      writer.put(keyOf(index), Buffer.from(`value ${index};`.repeat(index % 7 === 0 ? 900 : 9)));
  });
  await store.close();
  return { directory, path: join(directory, 'data.mdb') };
};

/** Checks the store, which commits to keys all over its tree each time that the check has read a leaf. */
const checkWhileWritten = async (t: ExecutionContext, directory: string) => {
  const store = openKeyValue({ directory });
  const chance = prng(1);
  let commits = 0;
  const commit = (): Promise<void> =>
    store.transact((writer) => {
      // Too large for the log.
      writer.put(Buffer.from('~'), Buffer.alloc(logBytesMax, commits++));
      for (let change = 0; change < 30; change++) {
        const key = keyOf(chance.int(count - 1));
        if (chance.chance(0.3)) writer.delete(key);
        else writer.put(key, Buffer.alloc(chance.pick([0, 100, 9_000]), commits));
      }
    });
  await using file = await open(join(directory, 'data.mdb'));
  const handles = Object.getPrototypeOf(file);
  const { read } = handles;
  handles.read = async function (...words: unknown[]) {
    const result = await read.apply(this, words);
    if (result.bytesRead === pageBytes && result.buffer.readUInt16LE(header.flags) === pageFlags.leaf)
      await commit();
    return result;
  };
  t.teardown(store.close);
  try {
    return { fault: await store.findDamage(signal), commits, commit };
  } finally {
    handles.read = read;
  }
};

test.serial(
  'a store reuses its pages during a check, and is found sound whatever changes meanwhile',
  async (t) => {
    const { directory, path } = await fill(t);
    const { fault, commits } = await checkWhileWritten(t, directory);
    t.is(fault, undefined);
    t.true(commits > 5 * snapshotCommitsMax, `${commits} commits`);
    const values = statSync(path).size / logBytesMax;
    t.true(values < 3 * snapshotCommitsMax, `the file has room for ${values} of ${commits} large values`);
  },
);

test.serial('a check finds a damaged value that it reaches after many commits', async (t) => {
  const { directory, path } = await fill(t);
  const bytes = readFileSync(path);
  bytes[bytes.lastIndexOf(`value ${count - 1};`)] ^= 1;
  writeFileSync(path, bytes);
  t.is((await checkWhileWritten(t, directory)).fault, sumFault);
});

/** Also expects that it is sound. */
const hasSum = async (t: ExecutionContext, directory: string): Promise<boolean> => {
  const offered: number[] = [];
  t.is(await storeFault(directory, signal, closedSnapshot, (sum) => offered.push(sum)), undefined);
  return offered.length === 0;
};

test.serial('a large store without a sum opens unread, and gets it from a check under writes', async (t) => {
  const { directory, path } = await fill(t);
  await dropSum(directory);
  truncateSync(path, smallStoreBytesMax + pageBytes);
  const { fault, commit } = await checkWhileWritten(t, directory);
  t.is(fault, undefined);
  t.false(await hasSum(t, directory));
  await commit();
  t.true(await hasSum(t, directory));
});

/** Gives the bytes of a sound store to `damage`, and expects the same fault from a check that moves after each leaf. */
const expectFault = async (
  t: ExecutionContext,
  damage: (bytes: Buffer, rootOf: (at: number) => number) => void,
  fault: RegExp,
): Promise<void> => {
  const { directory, path } = await fill(t);
  const store = openKeyValue({ directory });
  await store.transact((writer) => writer.delete(keyOf(1)));
  await store.close();
  t.is(await storeFault(directory, signal, restless), undefined);
  const bytes = readFileSync(path);
  const isFirst = bytes.readUInt32LE(meta.transaction) > bytes.readUInt32LE(pageBytes + meta.transaction);
  damage(bytes, (at) => bytes.readUInt32LE((isFirst ? 0 : pageBytes) + at + tree.root));
  writeFileSync(path, bytes);
  for (const snapshot of [closedSnapshot, restless])
    t.regex(await storeFault(directory, signal, snapshot), fault);
};
const keyAt = (bytes: Buffer, page: number, slot: number): number =>
  page * pageBytes + header.end + bytes.readUInt16LE(page * pageBytes + header.end + 2 * slot) + node.key;

test.serial('a check in parts finds a page of an early part in the list of free pages', (t) =>
  expectFault(
    t,
    (bytes, rootOf) => {
      const list = keyAt(bytes, rootOf(meta.free), 0) + 8;
      bytes.writeBigInt64LE(1n, list);
      bytes.writeBigInt64LE(BigInt(Math.floor(bytes.indexOf('value 0;') / pageBytes)), list + 8);
    },
    /is listed as free/,
  ),
);

test.serial('a check in parts finds a page that two parts use', (t) =>
  expectFault(
    t,
    (bytes) => {
      const [early, late] = [14, 112].map((index) => bytes.lastIndexOf(keyOf(index)));
      const leafEntry = (index: number, from: number): number => {
        const isLeaf = bytes.readUInt16LE(from - (from % pageBytes) + header.flags) === pageFlags.leaf;
        return isLeaf ? from + 500 : leafEntry(index, bytes.lastIndexOf(keyOf(index), from - 1));
      };
      bytes.copy(bytes, leafEntry(112, late), leafEntry(14, early), leafEntry(14, early) + 24);
    },
    /is out of place/,
  ),
);

for (const [what, step] of [
  ['low', -1],
  ['high', 1],
] as const)
  test.serial(`a check in parts finds a key of a branch between two parts that is too ${what}`, (t) =>
    expectFault(
      t,
      (bytes, rootOf) => {
        const at = keyAt(bytes, rootOf(meta.main), 1);
        keyOf(Number(bytes.toString('latin1', at, at + 4)) + step).copy(bytes, at);
      },
      /not in order/,
    ),
  );
