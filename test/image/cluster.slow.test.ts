/** Images in a real cluster of three agents. */
import { hash, randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { fillMsMax } from '../../agent/chunk/limits.ts';
import { connectImages } from '../../cli/library/image.ts';
import { MiB } from '../../proto/units.ts';
import { recordsIn } from '../chunk/stored.ts';
import { type HostRow, startCloud, type TestCloud } from '../e2e/cloud.ts';
import { until } from '../until.ts';
import { serveWeb } from './web.ts';

let cloud: TestCloud;
let hosts: HostRow[];
const at = (host) => connectImages({ data: cloud.directory, cloud: host.name });
const shoal = async (...args) => JSON.parse(await cloud.shoalOk('image', ...args, '--output', 'json'));

test.before(async () => {
  cloud = await startCloud(3);
  hosts = await cloud.hosts();
});
test.after.always(() => cloud?.stop());

/** With three hosts, each comes to hold every chunk. */
const chunkNames = () =>
  new Set(
    hosts
      .flatMap(({ dataDir }) => recordsIn(join(dataDir, 'chunks')))
      .flatMap(({ name, length }) => (length > MiB / 2 ? name : [])),
  );

test.serial('the same bytes take no new space, however they arrive', async (t) => {
  const data = randomBytes(9 * MiB);
  const file = join(cloud.directory, 'disk');
  await writeFile(file, data);
  t.like(await shoal('create', 'first', '--file', file), {
    status: 'active',
    os_hash_value: hash('sha512', data),
  });
  const stored = chunkNames();
  t.is(stored.size, 3);

  const images = await at(hosts[1]);
  const fresh = async () => (await images.create({ disk_format: 'raw' })).id;
  async function* stalling() {
    yield data.subarray(0, MiB);
    await sleep(fillMsMax + 1000);
    yield data.subarray(MiB);
  }
  await images.upload(await fresh(), stalling());
  await images.upload(await fresh(), file, { partBytes: 4 * MiB });
  t.deepEqual(chunkNames(), stored);

  const { token, storageUrl } = await cloud.token(hosts[0].name);
  const swift = (method, path, body?) =>
    fetch(storageUrl + path, { method, body, headers: { 'x-auth-token': token } });
  await swift('PUT', '/c');
  await swift('PUT', '/c/disk', data.toReversed());
  const withObject = chunkNames();
  await shoal('create', 'object', '--url', 'shoal://c/disk');
  await swift('DELETE', '/c/disk');
  t.deepEqual(chunkNames(), withObject);
  await cloud.shoalOk('image', 'download', 'object', '--file', file);
  t.true((await readFile(file)).equals(data.toReversed()));
});

test.serial('an import whose host is killed is finished by another', async (t) => {
  const data = randomBytes(MiB);
  const web = await serveWeb(t, {
    '/disk': (_, response) =>
      web.requests.length === 1 ? response.write(data.subarray(0, 1000)) : response.end(data),
  });
  await cloud.shoalOk('config', 'set', 'imageUrls', JSON.stringify([web.url]));
  const [doomed, survivor] = [await at(hosts[0]), await at(hosts[1])];
  const { id } = await doomed.create({ disk_format: 'raw' });
  const importing = doomed.importFrom(id, `${web.url}/disk`);
  await until('the download begins', () => web.requests.length > 0);
  await cloud.shoalOk('dev', 'kill', hosts[0].name);
  t.like(await importing, { status: 'active' });
  t.true(Buffer.concat(await Array.fromAsync(survivor.read(id))).equals(data));
});
