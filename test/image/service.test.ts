import { Readable } from 'node:stream';
import test from 'ava';
import { fakeAuthenticate } from '../fake/http.ts';
import { serveImages } from './serve.ts';

const fields = { name: 'snapshot', disk_format: 'raw', container_format: 'bare' };
const { signal } = new AbortController();

test('a service creates an image for a caller, fills it later and opens it as a disk', async (t) => {
  const { images } = await serveImages(t);
  const [owner, stranger] = [await fakeAuthenticate('member:p1'), await fakeAuthenticate('member:p2')];
  const { id } = await images.create(owner, { ...fields, kernel_id: 'k', protected: true });
  await t.throwsAsync(images.openDisk(id), { code: 'CONFLICT' });
  await images.fill(id, { source: Readable.from([Buffer.alloc(1024, 1)]), signal });
  t.like(await images.openDisk(id), {
    kind: 'disk',
    format: 'raw',
    virtualBytes: 1024,
    directBoot: { kernelId: 'k', ramdiskId: null },
  });
  t.like(await images.list(owner), [{ id, status: 'active' }]);
  t.deepEqual(await images.list(stranger), []);

  t.deepEqual((await images.changeProperties(owner, id, () => ({ a: 'b' }))).properties, { a: 'b' });
  await t.throwsAsync(
    images.changeProperties(owner, id, () => ({ status: 'b' })),
    { code: 'FORBIDDEN' },
  );

  await t.throwsAsync(images.delete(owner, id), { code: 'FORBIDDEN' });
  await images.discard(id);
  await images.discard(id);
  t.is(await images.find(id), undefined);
});
