import test from 'ava';
import { fakeTables } from '../fake/tables.ts';
import { serveImages } from './serve.ts';

const id = 'aaaaaaaa-2222-3333-4444-555555555555';

/** Tables that run `before(table)` ahead of each change of a register. */
const hooked = (before) => {
  const tables = fakeTables();
  const registers = (schema) => {
    const real = tables.registers(schema);
    const change = async (...args) => {
      await before(schema.name);
      return real.change(...args);
    };
    return { ...real, change };
  };
  return { ...tables, registers, keysLed: () => [] };
};

test('image ids: the id of a deleted image is refused to everybody, however it is spelled', async (t) => {
  const { call, create } = await serveImages(t);
  for (const image of [await create(), await create({ id })]) {
    t.is((await call('DELETE', `/v2/images/${image.id}`)).status, 204);
    for (const token of ['member:p1', 'member:p2', 'admin:p1'])
      for (const spelled of [image.id, image.id.toUpperCase()])
        t.is((await call('POST', '/v2/images', { token, json: { id: spelled } })).status, 409);
  }
});

test('image ids: a creation that overlaps the deletion does not get the id', async (t) => {
  let overlap: (() => Promise<unknown>) | undefined;
  const tables = hooked(async (table) => {
    const work = table === 'image' ? overlap : undefined;
    if (work) overlap = undefined;
    await work?.();
  });
  const { call, create } = await serveImages(t, { tables });
  const image = await create();
  overlap = () => call('DELETE', `/v2/images/${image.id}`);
  t.is((await call('POST', '/v2/images', { token: 'member:p2', json: { id: image.id } })).status, 409);
});

test('image ids: the row stays until the id is retired, and a failed creation can be repeated', async (t) => {
  let broken = 'image';
  const tables = hooked((table) => {
    if (table === broken) throw new Error('no quorum');
  });
  const { call, create } = await serveImages(t, { tables });
  t.is((await call('POST', '/v2/images', { json: { id } })).status, 500);
  broken = '';
  await create({ id });
  const image = await create();
  broken = 'image-id';
  t.is((await call('DELETE', `/v2/images/${image.id}`)).status, 204);
  broken = '';
  t.is((await call('POST', '/v2/images', { token: 'member:p2', json: { id: image.id } })).status, 409);
});
