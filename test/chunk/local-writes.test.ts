/** Into which batch, container and directory a host writes a chunk, and what a failure leaves. */
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { placer } from '../../agent/chunk/class/placer.ts';
import { openAppender } from '../../agent/chunk/container/appender.ts';
import {
  batchRecordsMax,
  chunkBytesMax,
  containerBytesMax,
  containerRecordsMax,
} from '../../agent/chunk/limits.ts';
import { beforeContainers, chunkFolder, someChunk } from './open-files.ts';
import { fail, idOf, outcomeOf, range, runtime, signal } from './virtual-runtime.ts';

/** Each write takes the next of `errors`. */
const appending = (errors = []) => {
  const [steps, batches] = [[], []];
  let [names, records] = [0, 0];
  const note =
    (name) =>
    async (...args) =>
      steps.push([name, ...args].join(' '));
  const append = async (container, at) => {
    steps.push(`${container}@${at}`);
    const code = errors.shift();
    if (code) await fail(code);
  };
  const update = (_container, change) => {
    batches.push(change({ records }));
    records = 0;
  };
  const appender = openAppender({
    directory: { containers: { append, punch: note('punch'), remove: note('remove') } },
    index: { transact: async (work) => work({ set: () => records++, update }) },
    newContainer: () => `c${names++}`,
  });
  const put = (count = 1, bytes = Buffer.alloc(1)) =>
    Promise.all(range(count).map(() => appender.append(idOf(1), bytes)));
  return { appender, steps, batches, put };
};

test('a container that failed is not written again, and is removed only if it holds nothing', async (t) => {
  for (const [errors, outcomes, expected] of [
    [['INTERNAL'], 'INTERNAL ok ok', 'c0@0, remove c0, c1@0, c1@4096'],
    [['NOT_FOUND'], 'NOT_FOUND ok ok', 'c0@0, remove c0, c1@0, c1@4096'],
    [['', 'DISK_FULL'], 'ok DISK_FULL ok', 'c0@0, c0@4096, punch c0 4096 4096, c1@0'],
    [['', 'NOT_FOUND'], 'ok ok ok', 'c0@0, c0@4096, c1@0, c1@4096'],
  ]) {
    const { appender, steps, put } = appending(errors);
    for (const outcome of outcomes.split(' ')) t.is(await outcomeOf(() => put().then(() => 'ok')), outcome);
    t.is(steps.join(', '), expected);
    t.deepEqual([appender.isOpen('c0'), appender.close('c0'), appender.isOpen('c1')], [false, true, true]);
    t.deepEqual([appender.close('c1'), appender.isOpen('c1')], [true, false]);
  }
});

test('batches and containers are bounded in records and in bytes', async (t) => {
  for (const [bytes, perBatch, perContainer] of [
    [Buffer.alloc(1), batchRecordsMax, containerRecordsMax],
    [Buffer.alloc(chunkBytesMax), 2, containerBytesMax / chunkBytesMax],
  ]) {
    const { appender, batches, put } = appending();
    for (const _ of range(perContainer / perBatch)) await put(perBatch, bytes);
    t.is(
      batches.splice(0).findIndex(({ isSealed }) => isSealed),
      perContainer / perBatch - 1,
    );
    t.false(appender.isOpen('c0'));
    await put(perBatch + 1, bytes);
    t.deepEqual(
      batches.map(({ records }) => records),
      [perBatch, 1],
    );
  }
});

for (const [form, options] of Object.entries({ record: {}, 'single file': beforeContainers }))
  test(`a ${form} is read in parts, moves only to another directory, and is not kept once it is cut short`, async (t) => {
    await using disk = await chunkFolder();
    const files = await disk.open(options, 'other');
    const other = join(disk.path, 'other');
    const { id, bytes } = someChunk(100);
    const empty = () => [disk.path, other, 'unknown'].filter((path) => files.isEmpty(path));
    await files.put(
      id,
      bytes,
      signal,
      (path) => path !== other,
      async () => void t.deepEqual(empty(), [other]),
    );
    const part = new Uint8Array(10);
    t.deepEqual(
      [await files.readPart(id, 91, part), await files.readPart(id, 90, part), part],
      [false, true, bytes.slice(90)],
    );
    const place = files.locate(id);
    for (const isPicked of [true, false]) await files.move(id, () => isPicked);
    await files.move(idOf(1), () => true);
    t.deepEqual(files.locate(id), place);
    await files.move(id, (path) => path === other);
    t.deepEqual(empty(), [disk.path]);

    const kept = [];
    files.onPut((name) => kept.push(name));
    t.true(await files.keep(id));
    truncateSync(files.locate(id).path, files.locate(id).at + 99);
    t.deepEqual([await files.keep(id), await files.has(id), kept], [false, false, [id]]);
  });

test('a chunk of unknown class goes to an HDD and stays, and a move is paced and may fail', async (t) => {
  await using disk = await chunkFolder();
  const files = await disk.open({}, 'ssd');
  const paths = { hdd: disk.path, ssd: join(disk.path, 'ssd') };
  const classOf = (path) => (path === paths.ssd ? 'ssd' : 'hdd');
  const { id, bytes } = someChunk(100);
  const paced = [];
  const wanting = (diskClass, move = files.move) =>
    placer({
      log: runtime.log,
      files: { ...files, move },
      classes: { isMixed: () => true, classOf, withRoom: (each) => [paths[each]] },
      pace: { run: (piece, work) => paced.push(piece) && work() },
      wanted: async () => diskClass ?? fail('TIMEOUT'),
    });
  await wanting().files.put(id, bytes);
  const [ask, move] = [
    { work: 'collect', bytes: 0 },
    { work: 'tidy', directory: disk.path, bytes: 100 },
  ];
  for (const [{ settle }, ...expected] of [
    [wanting(), 'hdd', ask],
    [wanting('ssd', () => fail('DISK_FULL')), 'hdd', ask, move],
    [wanting('ssd'), 'ssd', ask, move],
    [wanting(), 'ssd', ask],
  ]) {
    await settle(id, signal);
    t.deepEqual([classOf(files.locate(id).directory), ...paced.splice(0)], expected);
  }
});
