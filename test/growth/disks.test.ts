/** Every call on disks, and every request of a guest, with a larger disk, with more points, and with more disks. */
import { promiseHooks } from 'node:v8';
import test from 'ava';
import { blocks } from '../../agent/image/store/blocks.ts';
import { qcow2Stream } from '../../agent/volume/image/qcow2-stream.ts';
import { GiB, hourMs, MiB } from '../../proto/units.ts';
import { blockOf } from '../disk/memory-store.ts';
import { startRig } from '../disk/rig.ts';
import { steadyTimers, useVirtualTime } from '../fake/steady-time.ts';
import { checkGrowth } from './growth.ts';

useVirtualTime(test);

const { signal } = new AbortController();
const ref = (snapshotId, diskId = 'd') => ({ diskId, snapshotId });
/** Time stands still while anything runs, so this also waits for the sweeps that a call has started. */
const settle = () => steadyTimers.sleep(10);

/** Each operation on a table is a message with its result. */
const metered = (meter) => (world) => {
  const table = (below) => ({
    ...below,
    ...Object.fromEntries(
      ['get', 'range', 'change', 'put', 'delete'].map((name) => [
        name,
        async (...args) => {
          const result = await below[name](...args);
          meter.message(result);
          meter.add('decoded', result?.entries?.length ?? 1);
          return result;
        },
      ]),
    ),
  });
  const { tables, chunks } = world;
  return {
    ...world,
    mayPatch: () => true,
    tables: {
      rows: (schema) => table(tables.rows(schema)),
      registers: (schema) => table(tables.registers(schema)),
    },
    chunks: {
      ...chunks,
      readPart(id, at, into, ...rest) {
        meter.add('read', 1, into.length);
        return chunks.readPart(id, at, into, ...rest);
      },
      put(id, body, ...rest) {
        meter.add('written', 1, body.bytes.length);
        return chunks.put(id, body, ...rest);
      },
    },
  };
};

/** Four blocks, as far apart as the size allows. */
const scattered = (sizeBytes, shift, mark) =>
  [0, 1, 2, 3].map((index) => ({ offset: (index * sizeBytes) / 4 + shift, bytes: blockOf(mark) }));

const build = async (t, meter, { sizeBytes = 160 * GiB, hasImage = false, points = 0, others = 0 }) => {
  const rig = await startRig(1, { refreshEveryMs: hourMs, sweepEveryMs: hourMs }, {}, metered(meter));
  t.teardown(() => rig[Symbol.asyncDispose]());
  const [host] = rig.hosts;
  const { disks } = host;
  const file = qcow2Stream(() => scattered(sizeBytes, GiB, 1), sizeBytes);
  const written =
    hasImage && (await host.content.write(blocks(file, 4 * MiB), { user: 'i', bytesMax: GiB, digests: [] }));
  const source = written ? { image: { format: 'qcow2', content: written.content } } : undefined;
  const create = (id, from = source) => disks.create({ id, projectId: 'p', sizeBytes, source: from });
  const update = (id, changes) => disks.update(id, ReadableStream.from(changes));
  for (let index = 0; index < others; index++) await create(`other-${index}`);
  await create('d');
  await update('d', scattered(sizeBytes, 0, 2));
  for (let index = 0; index < points; index++) {
    await update('d', [{ offset: 0, bytes: blockOf(100 + index) }]);
    await disks.points([ref(`point-${index}`)]);
  }
  await disks.snapshot(ref('first'));
  await update('d', scattered(sizeBytes, 0, 3));
  await disks.snapshot(ref('second'));
  const [first, second] = [await disks.describe(ref('first')), await disks.describe(ref('second'))];
  const readChunk = async ({ id }) => {
    const bytes = await rig.cluster.host(0).chunks.single.read(id, signal);
    meter.add('read', 1, bytes.length);
    return bytes;
  };
  const blockCount = hasImage ? 8 : 4;
  const copy = async (extents) => t.is((await Array.fromAsync(extents)).length, blockCount);
  return { t, meter, host, disks, sizeBytes, create, update, first, second, readChunk, copy };
};

const portCalls = {
  create: ({ create }) => create('new').then(() => create('clone', { snapshot: ref('first') })),
  get: ({ disks }) => disks.get('d'),
  describe: ({ disks }) => disks.describe(ref('first')),
  read: ({ disks, copy }) => copy(disks.read(ref('first'))),
  readPortable: ({ disks, first, readChunk, copy }) =>
    copy(disks.readPortable(first, readChunk, new Uint8Array(32))),
  openReader: ({ disks, first, sizeBytes }) => disks.openReader(first, signal).read(sizeBytes / 2, 4096),
  chunksOf: ({ disks, first, second }) => Array.fromAsync(disks.chunksOf(second, first)),
  adopt: ({ disks, first }) => disks.adopt('adopted', { current: first, snapshots: [] }),
  dataBytes: ({ disks }) => disks.dataBytes(ref('first')),
  overwrittenBytes: ({ disks }) => disks.overwrittenBytes(ref('first')),
  write: ({ disks }) => disks.write('new', disks.read(ref('first'))),
  update: ({ update, sizeBytes }) => update('clone', [{ offset: 0, zeroBytes: sizeBytes }]),
  snapshot: ({ disks }) => disks.snapshot(ref('third')),
  points: ({ disks }) => disks.points([ref('point')]),
  pointIds: ({ disks }) => disks.pointIds('d'),
  pointBytes: ({ disks }) => disks.pointBytes('d'),
  revert: ({ disks }) => disks.revert(ref('first')),
  deleteSnapshot: ({ disks }) => disks.deleteSnapshot(ref('point')),
  grow: ({ disks, sizeBytes }) => disks.grow('new', sizeBytes + GiB),
  export: ({ host }) => host.attach('d'),
  exports: ({ disks }) => disks.exports(),
};

/** Each is followed by a snapshot, which waits for its compaction. */
const deviceCalls = {
  sizeBytes: (device) => device.sizeBytes(),
  read: (device, sizeBytes) => device.read(sizeBytes / 2, 8192),
  write: (device, sizeBytes) => device.write(sizeBytes / 2 + 4096, blockOf(4)),
  flush: (device) => device.flush(),
  async allocation(device, sizeBytes) {
    for (let at = 0; at < sizeBytes;) at += (await device.allocation(at, sizeBytes - at, 1))[0].length;
  },
  zero: (device, sizeBytes) => device.zero(0, sizeBytes / 2),
  trim: (device, sizeBytes) => device.trim(sizeBytes / 2, sizeBytes / 2),
};

const lastCalls = {
  release: ({ disks }) => disks.release('d'),
  detach: ({ disks }) => disks.detach('d', 'server'),
  delete: ({ disks }) => disks.delete('d'),
};

const leftOut = {
  'A callback for the exports of this host.': 'onChange',
  'They concern the disk processes or all logs, and no one disk.':
    'moveLogs checkProcesses replaceProcesses problems waitingLogs openLogs giveUpLog ownerOf stop',
  'It sums up all disks for the usage report.': 'storedBytes',
};

/** Caches hide a walk from the other units, so its steps are counted too. */
const counted = (work) => async (state) => {
  const stop = promiseHooks.onInit(() => state.meter.add('steps'));
  await Promise.try(work, state).then(settle).finally(stop);
};

const onDevice = ([name, work]) => [
  `device.${name}`,
  async ({ host, disks, sizeBytes }) => {
    await work(host.deviceOf('d'), sizeBytes);
    await disks.snapshot(ref(name));
  },
];
const allCalls = [
  ...Object.entries(portCalls),
  ...Object.entries(deviceCalls).map(onDevice),
  ...Object.entries(lastCalls),
];

const dimension = (size, stateAt, growsOf = (_name) => undefined) => ({
  size,
  settle,
  build: (t, at, meter) => build(t, meter, stateAt(at)),
  calls: Object.fromEntries(
    allCalls.map(([name, work]) => [name, { run: counted(work), grows: growsOf(name) }]),
  ),
});

const inRegister = { units: ['bytes'], why: "The disk's register holds its points, at most 600." };
const sweeping = {
  units: ['bytes', 'read', 'decoded', 'steps'],
  why: 'It starts a sweep in the background, which marks what each point needs.',
};
const withPoints = (name) =>
  ['create', 'revert', 'deleteSnapshot', 'release', 'delete'].includes(name) ? sweeping : inRegister;

test.serial('every call on disks and on their devices is counted, or left out for a reason', async (t) => {
  await using rig = await startRig(1);
  const [host] = rig.hosts;
  await host.disks.create({ id: 'd', projectId: 'p', sizeBytes: GiB });
  const listed = [
    ...Object.keys({ ...portCalls, ...lastCalls }),
    ...Object.values(leftOut).join(' ').split(' '),
  ];
  t.deepEqual(Object.keys(host.disks).sort(), listed.sort());
  t.deepEqual(Object.keys(await host.attach('d')).sort(), Object.keys(deviceCalls).sort());
});

test.serial(
  'disks: 160 GiB and 16,000',
  checkGrowth,
  dimension(160, (size) => ({ sizeBytes: size * GiB })),
);
test.serial(
  'disks: on a thin image of their size',
  checkGrowth,
  dimension(160, (size) => ({ sizeBytes: size * GiB, hasImage: true })),
);
test.serial(
  'disks: with 2 restore points and 200',
  checkGrowth,
  dimension(2, (points) => ({ points }), withPoints),
);
test.serial(
  'disks: beside 1 other and 100',
  checkGrowth,
  dimension(1, (others) => ({ others })),
);
