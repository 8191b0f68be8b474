/** Six real agents and a container of policy `ec-4-2`: one of them dies, fragments are lost and rot. */
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import anyTest, { type TestFn } from 'ava';
import { bytesAt, damageAt, emptyContainers, recordsIn } from '../chunk/stored.ts';
import { until } from '../until.ts';
import { startCloud, type TestCloud } from './cloud.ts';

const test = anyTest as TestFn;
const stripes = 3;
const bytes = randomBytes(9 * 1024 * 1024);
const healMs = 120_000;

let cloud: TestCloud;
test.before(async (t) => {
  t.timeout(600_000);
  cloud = await startCloud(6);
});
test.after.always(async (t) => {
  t.timeout(600_000);
  await cloud?.stop();
});

const send = async (
  host: string,
  method: string,
  path: string,
  init: RequestInit = {},
): Promise<Response> => {
  const { token, storageUrl } = await cloud.token(host);
  return fetch(`${storageUrl}/${path}`, {
    ...init,
    method,
    headers: { 'x-auth-token': token, ...(init.headers as Record<string, string>) },
  });
};
const read = async (host: string): Promise<Buffer> =>
  Buffer.from(await (await send(host, 'GET', 'cold/reef')).arrayBuffer());
const chunksOf = async (host: string): Promise<string> => `${(await cloud.host(host)).dataDir}/chunks`;
const fragmentsOf = async (host: string) => recordsIn(await chunksOf(host), 'fragment');
const hasAll = (host: string) => async (): Promise<boolean> =>
  new Set((await fragmentsOf(host)).map(({ name }) => name)).size === stripes;

test.serial(
  'a container of a policy is made once there are hosts for it, and each gets one fragment a stripe',
  async (t) => {
    t.timeout(600_000);
    await until('six hosts store', { withinMs: healMs, catches: true }, async () => {
      const made = await send('shoal-1', 'PUT', 'cold', { headers: { 'x-storage-policy': 'ec-4-2' } });
      return made.status === 201;
    });
    const put = await send('shoal-2', 'PUT', 'cold/reef', { body: new Uint8Array(bytes) });
    t.is(put.status, 201);
    for (const { name } of await cloud.hosts())
      await until(`${name} has its fragments`, { withinMs: healMs, catches: true }, hasAll(name));
    t.true((await read('shoal-6')).equals(bytes));
  },
);

// Not two killed: a row has three owners, and those that lose two of them are not read at all.
test.serial('with a host killed and the fragments of another gone every byte is read', async (t) => {
  t.timeout(600_000);
  await cloud.shoalOk('dev', 'kill', 'shoal-3');
  emptyContainers(await chunksOf('shoal-5'));
  for (const host of ['shoal-1', 'shoal-5', 'shoal-6']) t.true((await read(host)).equals(bytes), host);
  await cloud.shoalOk('dev', 'start', 'shoal-3');
  await until('a read has them rebuilt', { withinMs: healMs, catches: true }, hasAll('shoal-5'));
});

test.serial('a fragment that rotted is found by the scrub and rebuilt; lost ones come back', async (t) => {
  t.timeout(2 * healMs);
  await cloud.shoalOk('dev', 'kill', 'shoal-4');
  await rm(`${await chunksOf('shoal-4')}/v2`, { recursive: true });
  await cloud.shoalOk('dev', 'start', 'shoal-4');
  await until('the lost ones are back', { withinMs: healMs, catches: true }, hasAll('shoal-4'));
  const [rotten] = await fragmentsOf('shoal-4');
  const good = bytesAt(rotten);
  damageAt(rotten);
  await cloud.shoalOk('scrub', 'run');
  await until('the rotten one is as it was', { withinMs: healMs, catches: true }, async () =>
    (await fragmentsOf('shoal-4')).some((record) => bytesAt(record).equals(good)),
  );
  await cloud.shoalOk('dev', 'kill', 'shoal-1');
  t.true((await read('shoal-4')).equals(bytes));
});
