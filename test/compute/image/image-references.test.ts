import test from 'ava';
import { detachOffloaded } from '../../../agent/compute/disk/detach-offloaded.ts';
import { cleanUpJob, snapshotOf } from '../../../agent/compute/disk/job-files.ts';
import { releaseDisks } from '../../../agent/compute/disk/release-disks.ts';
import { openBaseImages } from '../../../agent/compute/image/base-images.ts';
import { checkBound } from '../../../agent/compute/image/image-bounds.ts';
import {
  each,
  failing,
  openMachineParts,
  openParts,
  own,
  running,
  serverId,
  signal,
  statesOf,
  volume,
} from '../parts.ts';

const setUp = async (record = {}) => {
  const [parts, users] = [await openParts(), new Set()];
  const image = { record, format: 'raw', bytes: 5, virtualBytes: 10, content: {}, async confirm() {} };
  const content = { retain: (_, user) => users.add(user), release: (_, user) => users.delete(user) };
  return {
    image,
    content,
    users,
    bases: openBaseImages({ ...parts, content, images: { openDisk: async () => image } }),
  };
};

test('a retain or a release that was cut short is not trusted, and leaks no reference', async (t) => {
  const { bases, image, content, users } = await setUp();
  const { release } = content;
  await bases.retain(running(), 'image');
  for (const id of ['kept', 'ejected']) await bases.retainCd(running(), id);
  [image.confirm, content.release] = [failing('NOT_FOUND'), failing('TIMEOUT')];
  await t.throwsAsync(bases.releaseCds(serverId, ['kept']));
  content.release = release;
  for (const _ of [1, 2]) await t.throwsAsync(bases.retainCd(running(), 'ejected'), { code: 'NOT_FOUND' });
  await bases.retain(running(), 'image');
  await t.throwsAsync(bases.retain(running(), 'image', signal, { bytesMax: 9 }), { code: 'BAD_REQUEST' });
  await bases.releaseCds(serverId, ['kept']);
  t.is(users.size, 2);
  await bases.release(serverId);
  t.is(users.size, 0);
});

test("a server of format 1 does not take another project's younger image for its own", (t) => {
  const retain = async (fields, image = {}) => {
    const { bases } = await setUp({ owner: 'p2', createdAtMs: 1_001, ...image });
    return (await bases.retain(running({ macAddress: 'old', ...fields }), 'image')).record.id;
  };
  return each(t, retain, [
    [{}, 'NOT_FOUND: Image image of server S was deleted'],
    ...[{ owner: 'p1' }, { visibility: 'public' }, { createdAtMs: 1_000 }].map((one) => [{}, one, 'image']),
    ...[{ macAddress: null }, { image: {} }, { rebuiltAtMs: 1 }, { taskState: 'rebuilding' }].map((one) => [
      one,
      'image',
    ]),
  ]);
});

test('an image may fill its bound, and its file may be twice as long', (t) =>
  each(t, (virtualBytes, bytes) => checkBound({ bytesMax: 10 }, { bytes, virtualBytes }), [
    [10, 20, undefined],
    [11, 1, /image is 11 bytes/],
    [10, 21, /image is 21 bytes/],
  ]));

test('the cleanup of a job removes its scratch data, and its image only if that is empty', (t) => {
  const left = async (job) => {
    const { disks, calls, noting } = await openMachineParts();
    for (const id of ['root', 'x']) await disks.snapshot(snapshotOf(id));
    const images = {
      find: (id) => ({ empty: { data: null }, full: { data: {} } })[id],
      discard: noting('discarded'),
    };
    await cleanUpJob({ disks, images }, running({ job, shelvedImageId: 'empty' }));
    return [...disks.stored(), ...calls].join();
  };
  return each(t, left, [
    [{ kind: 'reimage', scratchId: 'x', imageId: 'empty' }, 'root,root/server-job'],
    [{ kind: 'offload' }, 'root,x,x/server-job,discarded'],
    ...['full', 'gone'].map((imageId) => [{ kind: 'snapshot', imageId }, 'root,x,x/server-job']),
  ]);
});

test("a deletion evicts the server from its volumes, and deletes none of another project's", async (t) => {
  const { disks, read } = await openMachineParts([
    own('root'),
    volume('x', 'attached', { deleteOnTermination: false }),
  ]);
  const terminate = (_, goes) =>
    each(t, (id, projectId) => goes({ id, projectId }, true), [
      ['v-x', 'p1', false],
      ['reserved', 'p1', true],
      ['reserved', 'p2', false],
    ]);
  await disks.snapshot(snapshotOf('root'));
  await releaseDisks({ disks, volumes: { attachments: { terminate } } }, await read());
  t.deepEqual([disks.stored(), (await disks.get('x')).writer], [['x'], null]);
});

test('the API drops a detaching volume from the record only while the server has no host', (t) => {
  const left = async (host, state) => {
    const parts = await openParts(running({ host, disks: [volume('x', state), volume('y', 'detaching')] }));
    await detachOffloaded({ ...parts, volumes: { attachments: { detach() {} } } }, running(), volume('x'));
    return statesOf(await parts.read());
  };
  return each(t, left, [
    [null, 'detaching', 'y detaching'],
    [null, 'attaching', /^x/],
    ['a', 'detaching', /^x/],
  ]);
});
