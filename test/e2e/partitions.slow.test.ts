/** Four real agents with data of every kind go from 256 to 1,024 partitions under load, while one of them is killed. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { KiB, minuteMs } from '../../proto/units.ts';
import { lacking, skipIf } from '../skip.ts';
import { until } from '../until.ts';
import { run, shoalBin, startCloud } from './cloud.ts';

/** In a row, in a replicated chunk, and in fragments. */
const kinds = [
  { container: 'plain', bytes: KiB },
  { container: 'plain', bytes: 80 * KiB },
  { container: 'coded', bytes: 160 * KiB },
];

const clientOf = async (cloud, host) => {
  const { token, storageUrl } = await cloud.token(host);
  return async (method, path, body, headers = {}) => {
    const response = await fetch(`${storageUrl}/${path}`, {
      method,
      body,
      headers: { 'x-auth-token': token, ...headers },
    });
    return {
      status: response.status,
      headers: response.headers,
      body: Buffer.from(await response.arrayBuffer()),
    };
  };
};

/** Runs qemu-io on the volume `data`, which the first host serves meanwhile. */
const volumeIo = async (cloud, ...commands) => {
  const socket = join(cloud.directory, 'data.sock');
  const serve = ['volume', 'serve', 'data', '--socket', socket, '--data', cloud.directory];
  const server = spawn(process.execPath, [shoalBin, ...serve]);
  const exited = once(server, 'exit');
  await once(server.stderr, 'data');
  const words = commands.flatMap((each) => ['-c', each]);
  const { status, out, err } = await run('qemu-io', ['-f', 'raw', ...words, `nbd+unix:///?socket=${socket}`]);
  server.kill('SIGTERM');
  await exited;
  if (status !== 0) throw new Error(`qemu-io ${commands.join('; ')}: ${out}${err}`);
};

skipIf(test, lacking('qemu-utils'))(
  'partitions: the count grows under load, no request fails and nothing is lost',
  async (t) => {
    t.timeout(15 * minuteMs);
    const cloud = await startCloud(4);
    t.teardown(() => cloud.stop());
    const json = async (...words) =>
      JSON.parse(await cloud.shoalOk(...words, '--output', 'json', '--cloud', 'shoal-2'));
    const clients = await Promise.all(['shoal-1', 'shoal-2', 'shoal-3'].map((host) => clientOf(cloud, host)));
    await clients[0]('PUT', 'plain');
    t.is((await clients[0]('PUT', 'coded', undefined, { 'x-storage-policy': 'ec-2-1' })).status, 201);

    /** By path: the acknowledged content, or null once it is deleted. */
    const objects = new Map();
    const failures = [];
    const expect = (what, { status }, wanted) => status === wanted || !failures.push(`${what}: ${status}`);
    const check = async (send, path) => {
      const [answer, content] = [await send('GET', path), objects.get(path)];
      if (expect(`GET ${path}`, answer, content ? 200 : 404) && content && !content.equals(answer.body))
        failures.push(`GET ${path}: other bytes`);
    };
    let made = 0;
    let isHostDown = false;
    const step = async (send) => {
      const at = made++;
      const { container, bytes } = kinds[at % kinds.length];
      // A write of ec-2-1 needs all three of its hosts.
      if (container === 'coded' && isHostDown) return;
      const [path, content] = [`${container}/${at}`, randomBytes(bytes)];
      if (!expect(`PUT ${path}`, await send('PUT', path, content), 201)) return;
      objects.set(path, content);
      if (at % 5 === 0 && expect(`DELETE ${path}`, await send('DELETE', path), 204)) objects.set(path, null);
      await check(clients[at % clients.length], path);
    };
    const load = (isOver, pauseMs = 0) =>
      Promise.all(
        clients.map(async (send) => {
          while (!isOver()) await step(send).then(() => sleep(pauseMs));
        }),
      );

    await load(() => made >= 240);
    await json('user', 'create', 'nemo');
    await json('volume', 'create', 'data', '--size', '1', '--wait');
    await volumeIo(cloud, 'write -P 1 0 6M');
    t.like(await cloud.shoal('layout', 'partitions', '300'), { status: 2 });

    const underLoad = async (what, holds) => {
      let isOver = false;
      const running = load(() => isOver, 200);
      await until(what, { catches: true }, holds).finally(() => {
        isOver = true;
        return running;
      });
    };
    await cloud.shoalOk('layout', 'partitions', '1024');
    await underLoad(
      'the partitions are split',
      async () => (await json('layout', 'show')).partitionBits === 10,
    );
    isHostDown = true;
    const before = made;
    await cloud.shoalOk('dev', 'kill', 'shoal-4');
    await underLoad('requests went on without a host', async () => made > before + 60);
    t.regex((await cloud.health()).findings.join(), /Growing to 1024 partitions/);
    await cloud.shoalOk('dev', 'start', 'shoal-4');
    await until('it is back', { catches: true }, async () =>
      (await cloud.hosts()).every(({ state }) => state === 'alive'),
    );
    isHostDown = false;
    await volumeIo(cloud, 'read -P 1 0 6M', 'write -P 2 4M 6M');
    await underLoad('all partitions are placed', async () => {
      const { partitionsPlaced, settled } = await json('layout', 'show');
      return partitionsPlaced === 1_024 && settled;
    });
    await until(
      'the cluster is healthy',
      { catches: true },
      async () => (await cloud.health()).status === 'green',
    );

    // Only the new owners are asked now, and one of them is missing.
    await cloud.shoalOk('dev', 'kill', 'shoal-3');
    const last = await clientOf(cloud, 'shoal-4');
    for (const path of objects.keys()) await check(last, path);
    for (const container of ['plain', 'coded']) {
      const live = [...objects].flatMap(([path, content]) =>
        content && path.startsWith(container) ? path : [],
      );
      const { body, headers } = await last('GET', `${container}?format=json`);
      t.deepEqual(
        JSON.parse(body).map(({ name }) => `${container}/${name}`),
        live.sort(),
      );
      t.is(Number(headers.get('x-container-object-count')), live.length);
    }
    await volumeIo(cloud, 'read -P 1 0 4M', 'read -P 2 4M 6M');
    t.like(await json('user', 'show', 'nemo'), { name: 'nemo' });
    t.deepEqual(failures, []);
    t.log(`${objects.size} objects, ${(await json('layout', 'show')).newest} layout versions`);
  },
);
