/** Objects: with the `swift` client, on a damaged disk, and while a host dies. */
import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { killAgent } from '../../../cli/dev/agent-process.ts';
import { bytesAt, damageAt, recordsIn } from '../../chunk/stored.ts';
import { ownTime } from '../../own-time.ts';
import { skipIf } from '../../skip.ts';
import { until } from '../../until.ts';
import { clientsMissing } from '../cloud.ts';
import { swift } from './clients.ts';
import { api, cloud, token, untilGreen, victim } from './cluster.ts';

const writeBackMs = 15_000;
const acknowledged = new Map<string, Buffer>();

const accountAt = async (host) => `${(await cloud.host(host)).apiUrl}/object-store/v1/AUTH_${api.projectId}`;

const send = async (method, host, path, body?) => {
  const url = `${await accountAt(host)}/${path}`;
  const response = await fetch(url, { method, headers: { 'x-auth-token': token }, body });
  return { status: response.status, body: Buffer.from(await response.arrayBuffer()) };
};
const get = (host, path) => send('GET', host, path);
const put = async (host, path, body?) => (await send('PUT', host, path, body)).status;

const upload = async (host, name, size) => {
  const bytes = randomBytes(size);
  if ((await put(host, `storm/${name}`, bytes)) === 201) acknowledged.set(name, bytes);
  return acknowledged.has(name);
};
const readBack = async (t, host, names = [...acknowledged.keys()]) => {
  // A login must work there too.
  await cloud.token(host);
  for (const name of names) {
    const { status, body } = await get(host, `storm/${name}`);
    t.true(body.equals(acknowledged.get(name)), `${name} through ${host}: status ${status}`);
  }
};

export const objectTests = () => {
  skipIf(test.serial, clientsMissing())(
    'objects: the swift client uploads, lists, shows and downloads',
    async (t) => {
      await writeFile(join(cloud.directory, 'note.txt'), 'small fish');
      const at = async (host, command) =>
        `--os-auth-token=${token} --os-storage-url=${await accountAt(host)} ${command}`;
      const shown = await swift(
        await at('shoal-2', 'upload notes note.txt'),
        await at('shoal-3', 'stat notes note.txt'),
        await at('shoal-1', 'stat notes'),
        await at('shoal-1', 'download notes note.txt -o note.out'),
      );
      t.regex(shown, /Content Length: 10\n.*Objects: 1\n.*Bytes: 10\n/s);
      t.is(await readFile(join(cloud.directory, 'note.out'), 'utf8'), 'small fish');
    },
  );

  test.serial('a damaged chunk: the read is right and the copy is mended', async (t) => {
    const bytes = randomBytes(1_500_000);
    await put('shoal-1', 'rot');
    t.is(await put('shoal-1', 'rot/apple', bytes), 201);
    const { dataDir } = await cloud.host('shoal-2');
    const goodCopy = () =>
      recordsIn(`${dataDir}/chunks`).find(
        (record) => record.length === bytes.length && bytesAt(record).equals(bytes),
      );
    await until('shoal-2 holds the chunk', { catches: true }, async () => goodCopy() !== undefined);
    damageAt(goodCopy());
    t.true((await get('shoal-2', 'rot/apple')).body.equals(bytes));
    await until('the copy is mended', { catches: true }, async () => goodCopy() !== undefined);
  });
};

export const killTest = () =>
  test.serial(
    'a host is killed with 16 uploads in flight: reads go on at once, writes within 15 s, and nothing acknowledged is lost',
    async (t) => {
      await untilGreen();
      await put(victim.name, 'storm');
      t.true(await upload(victim.name, 'before', 3_000_000));
      const kill = async () => {
        await killAgent(victim);
        await readBack(t, 'shoal-2', ['before']);
        using lived = ownTime((await cloud.host('shoal-2')).apiUrl, (await cloud.host('shoal-3')).apiUrl);
        await until('writes work again', { withinMs: writeBackMs, catches: true, nowMs: lived.ms }, () =>
          upload('shoal-3', 'later', 3_000_000),
        );
      };
      const uploads = 64;
      let next = 0;
      const keepUploading = async () => {
        for (let at = next++; at < uploads; at = next++)
          await Promise.all([upload('shoal-2', String(at), 1_000_000), at === 24 && kill()]);
      };
      await Promise.all(Array.from({ length: 16 }, keepUploading));
      t.true(acknowledged.size - 2 >= 0.75 * uploads, `${acknowledged.size} acknowledged`);
      await readBack(t, 'shoal-3');
      await until(
        'health shows the loss',
        { catches: true },
        async () => (await cloud.health()).status === 'yellow',
      );
    },
  );

export const restartTest = () =>
  test.serial('the host returns, heals, and serves all that was acknowledged', async (t) => {
    await cloud.shoalOk('dev', 'start', victim.name);
    await untilGreen();
    await readBack(t, victim.name);
  });
