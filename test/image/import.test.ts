import { hash, randomBytes } from 'node:crypto';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { importAttemptsMax, uploadLeaseMs } from '../../agent/image/limits.ts';
import { openRecords } from '../../agent/image/records.ts';
import { parseAllowedUrl } from '../../agent/outbound/allow-list.ts';
import { newUuid } from '../../proto/ids.ts';
import { until } from '../until.ts';
import { qcow2 } from './disks.ts';
import { octets, serveImages, temporaryFolder } from './serve.ts';
import { serveWeb } from './web.ts';

const data = randomBytes(100_000);
const sha512 = hash('sha512', data);
const direct = { method: { name: 'glance-direct' } };
const from = (uri: string) => ({ method: { name: 'web-download', uri } });

const importing = async (t, parts = {}) => {
  const served = await serveImages(t, parts);
  const { call, show } = served;
  const start = async (id, json, token = 'member:p1') =>
    (await call('POST', `/v2/images/${id}/import`, { json, token })).status;
  const ended = async (id) => {
    await until('the import ends', async () => !(await show(id)).os_glance_import_task);
    const { tasks } = await (await call('GET', `/v2/images/${id}/tasks`)).json();
    return { ...(await show(id)), task: tasks.at(-1) };
  };
  return {
    ...served,
    start,
    ended,
    stage: async (id, bytes, range?) =>
      (
        await call('PUT', `/v2/images/${id}/stage`, {
          bytes,
          headers: { ...octets, ...(range && { 'Content-Range': range }) },
        })
      ).status,
    async run(id, json, token?) {
      t.is(await start(id, json, token), 202);
      return ended(id);
    },
    download: async (id) => Buffer.from(await (await call('GET', `/v2/images/${id}/file`)).arrayBuffer()),
    putObject: async (path, body, headers = {}, project = 'p1') => {
      const url = `${served.api.url}/object-store/v1/AUTH_${project}/${path}`;
      const answer = await fetch(url, {
        method: 'PUT',
        body,
        headers: { 'X-Auth-Token': `member:${project}`, ...headers },
      });
      t.true(answer.ok, await answer.text());
      return url;
    },
  };
};

const directoryStore = async (t, name: string) => {
  const folder = await temporaryFolder(t);
  return { folder, store: { name, type: 'directory', url: `file://${folder}` } };
};

test('an uploaded image names its store only where there is a choice', async (t) => {
  const settings = {};
  const { create, upload, show, call } = await serveImages(t, { settings });
  const { id } = await create();
  await upload(id, data);
  t.false('stores' in (await show(id)));
  t.false('stores' in (await (await call('GET', '/v2/images')).json()).images[0]);
  settings.imageStores = [{ name: 'other', type: 'directory', url: 'file:///nowhere' }];
  t.is((await show(id)).stores, 'cluster');
});

test('glance-direct: staged bytes become the image, and are stored once', async (t) => {
  const { create, stage, start, run, show, upload, download, content, call } = await importing(t);
  const { id } = await create();
  t.is(await start(id, direct), 409);
  t.is(await stage(id, data), 204);
  t.like(await show(id), { status: 'uploading', size: null });
  t.is((await upload(id, data)).status, 409);
  t.is(await start(id, direct, 'member:p2'), 404);
  t.is(await start(id, { method: { name: 'other' } }), 400);
  t.is(await start(id, { ...direct, stores: ['none'] }), 409);
  t.like(await run(id, direct), {
    status: 'active',
    stores: 'cluster',
    os_hash_value: sha512,
    task: { status: 'success' },
  });
  t.true(data.equals(await download(id)));
  await until('the staged copy is released', () =>
    [...content.users.values()].every((users) => users.size === 1),
  );
  t.is(await start(id, direct), 409);
  await call('DELETE', `/v2/images/${id}`);
  t.is(content.chunks.size, 0);
});

test('staging in parts: each must follow the last, and the import needs them all', async (t) => {
  const { create, stage, start, run, show, download } = await importing(t);
  const { id } = await create();
  t.is(await stage(id, data.subarray(0, 99_000), 'bytes 0-98999/100000'), 204);
  t.is(await stage(id, data.subarray(99_001), 'bytes 99001-99999/100000'), 409);
  t.is(await stage(id, data.subarray(99_001), 'bytes 99000-99999/100000'), 400);
  t.is(await stage(id, data, `bytes 0-99999/${2 ** 41}`), 413);
  t.is(await start(id, direct), 409);
  t.is((await show(id)).os_glance_staged_bytes, '99000/100000');
  t.is(await stage(id, data.subarray(99_000), 'bytes 99000-99999/100000'), 204);
  t.like(await run(id, { method: { ...direct.method, os_hash_value: sha512 } }), { status: 'active' });
  t.true(data.equals(await download(id)));
});

test('an import of unsafe or wrong bytes fails, says why, and keeps nothing', async (t) => {
  const { create, stage, run, content } = await importing(t);
  const { id } = await create();
  for (const [bytes, reason] of [
    [qcow2({ backing: true }), /backing file/],
    [data.subarray(1), /checksum/],
  ] as const) {
    await stage(id, bytes);
    const image = await run(id, { method: { ...direct.method, os_hash_value: sha512 } });
    t.like(image, { status: 'queued', os_glance_failed_import: 'cluster', task: { status: 'failure' } });
    t.regex(image.task.message, reason);
  }
  await until('the chunks are gone', () => content.chunks.size === 0);
});

test('web-download: only allowed URLs are fetched, redirects included', async (t) => {
  const other = await serveWeb(t, { '/ok/disk': data });
  const web = await serveWeb(t, {
    '/ok/disk': data,
    '/ok/moved': 'disk',
    '/ok/up': '/private/disk',
    '/ok/away': `${other.url}/ok/disk`,
    '/ok/loop': '/ok/loop',
    '/ok/cut': (_, response) =>
      response.writeHead(200, { 'content-length': 1e6 }).write(data, () => response.destroy()),
  });
  const { create, start, run } = await importing(t, { settings: { imageUrls: [`${web.url}/ok`] } });
  const { id } = await create();
  for (const url of [
    `${other.url}/ok/disk`,
    `${web.url}/private/disk`,
    `${web.url}/ok/../private/disk`,
    'disk',
  ])
    t.is(await start(id, from(url)), 400, url);
  for (const [path, reason] of Object.entries({
    up: /allow-list/,
    away: /allow-list/,
    loop: /redirects/,
    none: /404/,
    cut: /failed/,
  })) {
    const image = await run(id, from(`${web.url}/ok/${path}`));
    t.is(image.status, 'queued');
    t.regex(image.task.message, reason);
  }
  t.deepEqual(other.requests, []);
  t.false(web.requests.includes('/private/disk'));
  t.like(await run(id, from(`${web.url}/ok/moved`)), {
    status: 'active',
    os_hash_value: sha512,
    os_glance_failed_import: '',
  });
});

test('the allow-list compares scheme, host, port and whole path segments', (t) => {
  const parse = (url: string) => parseAllowedUrl(['https://a.example/images', 'http://*.b.example/'], url);
  for (const url of ['https://A.example:443/images/x?y', 'https://a.example/images', 'http://m.b.example/x'])
    t.notThrows(() => parse(url), url);
  for (const url of [
    ...['http://a.example/images/x', 'https://a.example:444/images/x', 'https://a.example/images2'],
    ...[
      'https://a.example.c.example/images/x',
      'https://a.example@c.example/images/x',
      'https://u:p@a.example/images/x',
    ],
    ...[
      'https://a.example/images/%2e%2e/x',
      'https://a.example/images/..%2fx',
      'https://a.example/images/..;/x',
    ],
    ...['http://b.example/x', 'http://mb.example/x', 'file:///images/x', ''],
  ])
    t.throws(() => parse(url), { code: 'BAD_REQUEST' }, url);
});

test('stores: an image is imported to several, copied to more, and removed from one', async (t) => {
  const [a, b] = [await directoryStore(t, 'a'), await directoryStore(t, 'b')];
  const broken = { ...a.store, name: 'broken', url: `${a.store.url}/missing` };
  const { create, stage, run, start, call, download, content, images } = await importing(t, {
    settings: { imageStores: [a.store, b.store, broken] },
  });
  const { id } = await create();
  await stage(id, data);
  t.like(await run(id, { ...direct, all_stores: true }), { status: 'queued', task: { status: 'failure' } });
  await until('the copies are gone', async () => (await readdir(b.folder)).length === 0);
  await stage(id, data);
  t.like(await run(id, { ...direct, stores: ['a', 'broken'], all_stores_must_succeed: false }), {
    ...{ status: 'active', stores: 'a', os_glance_failed_import: 'broken' },
  });
  await until('nothing stays in the cluster', () => content.chunks.size === 0);

  const copy = (...stores) => ({ method: { name: 'copy-image' }, stores });
  t.is(await start(id, copy('b')), 403);
  t.is(await start(id, copy('a'), 'admin'), 400);
  t.like(await run(id, copy('b'), 'admin'), { status: 'active', stores: 'a,b' });
  t.is((await call('DELETE', `/v2/stores/a/${id}`)).status, 204);
  t.deepEqual(await readdir(a.folder), []);
  t.is((await call('DELETE', `/v2/stores/b/${id}`)).status, 403);
  t.true(data.equals(await download(id)));

  const file = join(b.folder, (await readdir(b.folder))[0]);
  await writeFile(file, data.toReversed());
  t.false((await download(id).catch(() => '')).length === data.length, 'wrong bytes never arrive whole');
  await t.throwsAsync(images.openDisk(id), { code: 'BAD_REQUEST', message: /checksum/ });
  await writeFile(file, data);
  t.like(await images.openDisk(id), { format: 'raw', sha512 });
  await call('DELETE', `/v2/images/${id}`);
  t.deepEqual([await readdir(b.folder), content.chunks.size], [[], 0]);
});

test('an import that a dead host left is finished by another, or failed after three hosts', async (t) => {
  const { folder, store } = await directoryStore(t, 'a');
  const web = await serveWeb(t, { '/disk': data });
  const { create, ended, tables } = await importing(t, {
    sweeps: true,
    settings: { imageUrls: [web.url], imageStores: [store] },
  });
  const abandoned = async (attempts: number) => {
    const { id } = await create();
    const lease = { id: newUuid(), renewedAtMs: Date.now() - 2 * uploadLeaseMs, stores: ['cluster', 'a'] };
    await writeFile(join(folder, `${id}.${lease.id}.partial`), 'half');
    const times = { createdAtMs: Date.now(), updatedAtMs: Date.now() };
    const source = { kind: 'url', url: `${web.url}/disk` };
    const task = {
      id: newUuid(),
      ...{ type: 'api_image_import', project: 'p', user: 'u', requestId: 'req-1', input: {}, message: '' },
      status: 'processing',
      source,
      stores: ['a'],
      failedStores: [],
      attempts,
      ...times,
    };
    await openRecords(tables).images.change('image', id, (row) => ({
      ...row,
      status: 'importing',
      importing: lease,
      tasks: [task],
    }));
    await tables.rows({ name: 'image-index' }).put('unfinished', id, {});
    return ended(id);
  };
  t.like(await abandoned(1), { status: 'active', stores: 'a', os_hash_value: sha512 });
  t.like(await abandoned(importAttemptsMax), { status: 'queued', task: { status: 'failure' } });
  await until('the partial files are gone', async () => (await readdir(folder)).length === 1);
});

test('deleting an image during its import leaves nothing', async (t) => {
  const answering = Promise.withResolvers();
  const web = await serveWeb(t, { '/disk': (_, response) => answering.resolve(response) });
  const { create, start, call, content } = await importing(t, { settings: { imageUrls: [web.url] } });
  const { id } = await create();
  await start(id, from(`${web.url}/disk`));
  const response = await answering.promise;
  t.is((await call('DELETE', `/v2/images/${id}`)).status, 204);
  response.end(data);
  await until('the chunks came and went', () => content.users.size > 0 && content.chunks.size === 0);
});

test('an object becomes an image without a copy, and the image outlives it', async (t) => {
  const { create, run, start, patch, putObject, download, content, call } = await importing(t);
  await putObject('c');
  const url = await putObject('c/a%20disk', data);
  await putObject('c/part/1', data.subarray(0, -20_000));
  await putObject('c/part/2', data.subarray(-20_000));
  await putObject('c/dynamic', '', { 'X-Object-Manifest': 'c/part/' });
  await putObject(
    'c/static?multipart-manifest=put',
    JSON.stringify([{ path: 'c/part/1' }, { path: 'c/part/2' }]),
  );
  const write = content.write;
  content.write = async (source, options) => {
    const written = await write(source, options);
    t.is(written.length, 20_000, 'only the segment that is in its row is copied');
    return written;
  };

  const ids: string[] = [];
  for (const uri of [url, 'shoal://c/dynamic', 'shoal://c/static']) {
    const { id } = await create();
    t.like(await run(id, from(uri)), { status: 'active', os_hash_value: sha512 });
    ids.push(id);
  }
  const { id } = await create();
  const located = await patch(id, [
    { op: 'add', path: '/locations/-', value: { url: 'shoal://c/a%20disk', metadata: {} } },
  ]);
  t.like(await located.json(), { status: 'active', os_hash_value: sha512 });

  const input = { import_from: url, image_properties: { name: 'by task' } };
  t.is((await call('POST', '/v2/tasks', { json: { type: 'import', input } })).status, 403);
  t.is(await start((await create({}, 'member:p2')).id, from(url), 'member:p2'), 403);
  t.is(await start((await create()).id, from('shoal://c/none')), 404);

  content.write = write;
  for (const name of ['a%20disk', 'part/1', 'part/2']) await putObject(`c/${name}`, 'replaced');
  for (const one of [...ids, id]) t.true(data.equals(await download(one)));
});

test('an encrypted object is copied', async (t) => {
  const { create, run, putObject } = await importing(t, { settings: { encryptAtRest: true } });
  await putObject('c');
  t.like(await run((await create()).id, from(await putObject('c/disk', data))), { os_hash_value: sha512 });
});

test('tasks: an admin creates an image by a task, and lists tasks', async (t) => {
  const web = await serveWeb(t, { '/disk': data });
  const { call, show, list } = await importing(t, { settings: { imageUrls: [web.url] } });
  const admin = async (method, path, json?) => call(method, path, { token: 'admin', json });
  const post = (from) =>
    admin('POST', '/v2/tasks', {
      type: 'import',
      input: { import_from: from, image_properties: { name: 'a' } },
    });
  t.is((await post('gopher://x')).status, 400);
  t.deepEqual((await list('', 'admin')).images, []);
  const { id } = await (await post(`${web.url}/disk`)).json();
  const result = await until(
    'the task ends',
    async () => (await (await admin('GET', `/v2/tasks/${id}`)).json()).result ?? false,
  );
  t.like(await show(result.image_id, 'admin'), { name: 'a', os_hash_value: sha512 });
  t.like((await (await admin('GET', '/v2/tasks?status=success')).json()).tasks, [{ id }]);
  t.deepEqual((await (await admin('GET', '/v2/tasks?status=failure')).json()).tasks, []);
});

test('locations: a URL makes an image active, and is verified when the image is first used', async (t) => {
  const web = await serveWeb(t, { '/disk': data, '/mirror': data, '/short': data.subarray(1) });
  const { create, patch, show, call, images } = await importing(t, { settings: { imageUrls: [web.url] } });
  const add = async (id, path, more = {}) =>
    (
      await patch(id, [
        { op: 'add', path: '/locations/-', value: { url: web.url + path, metadata: {}, ...more } },
      ])
    ).status;
  const { id } = await create({ visibility: 'community' });
  t.deepEqual([await add(id, '/none'), await add(id, '/disk'), await add(id, '/disk')], [400, 200, 400]);
  t.deepEqual([await add(id, '/short'), await add(id, '/mirror')], [400, 200]);
  t.like(await show(id), { status: 'active', size: data.length, stores: 'http', os_hash_value: null });
  t.is((await show(id, 'member:p2')).locations, undefined);

  delete web.paths['/disk'];
  const part = await call('GET', `/v2/images/${id}/file`, { headers: { Range: 'bytes=70000-70009' } });
  t.deepEqual(Buffer.from(await part.arrayBuffer()), data.subarray(70_000, 70_010));
  t.like(await images.openDisk(id), { sha512, record: { data: { sha512 } } });
  const remove = async () => (await patch(id, [{ op: 'remove', path: '/locations/0' }])).status;
  t.deepEqual([await remove(), await remove()], [200, 403]);

  const wrong = await create();
  await add(wrong.id, '/short', { validation_data: { os_hash_algo: 'sha512', os_hash_value: sha512 } });
  await t.throwsAsync(images.openDisk(wrong.id), { code: 'BAD_REQUEST', message: /checksum/ });
});

test('locations: a hash that the owner states never names the file on a host', async (t) => {
  const web = await serveWeb(t, { '/disk': data });
  const { create, patch, run, images } = await importing(t, { settings: { imageUrls: [web.url] } });
  const add = (id, url, more = {}) =>
    patch(id, [{ op: 'add', path: '/locations/-', value: { url, metadata: {}, ...more } }]);
  const { id } = await create();
  await add(id, `${web.url}/disk`);
  await run(id, { method: { name: 'copy-image' }, stores: ['cluster'] }, 'admin');
  web.paths['/again'] = data;
  const validation_data = {
    os_hash_algo: 'sha512',
    os_hash_value: hash('sha512', "another project's image"),
  };
  t.is((await add(id, `${web.url}/again`, { validation_data })).status, 200);
  t.like(await images.openDisk(id), { sha512 });
});

test('at format 1, nothing is stored that an older agent would misread', async (t) => {
  const { create, stage, start, upload, call, images } = await importing(t, { format: 1 });
  const { id } = await create();
  t.deepEqual((await (await call('GET', '/v2/info/import')).json())['import-methods'].value, []);
  t.deepEqual([await stage(id, data), await start(id, from('shoal://c/o'))], [409, 409]);
  t.is((await call('POST', `/v2/images/${id}/members`, { json: { member: 'p2' } })).status, 409);
  t.is((await upload(id, data)).status, 204);
  t.like(await images.openDisk(id), { sha512, record: { locations: undefined, disk: undefined } });
});

test('an image counts as unfinished while its import runs', async (t) => {
  const asked = Promise.withResolvers();
  const web = await serveWeb(t, { '/disk': (_, response) => asked.resolve(response) });
  const { create, start, ended, images } = await importing(t, { settings: { imageUrls: [web.url] } });
  const { id } = await create();
  t.is(await images.findUnfinished(), undefined);
  await start(id, from(`${web.url}/disk`));
  const response = await asked.promise;
  t.is(await images.findUnfinished(), id);
  response.end(data);
  await ended(id);
  t.is(await images.findUnfinished(), undefined);
});
