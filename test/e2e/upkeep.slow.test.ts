/** shoal repair and shoal scrub on real hosts whose disks rot and lose files behind the agents' backs. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import test from 'ava';
import { bytesAt, damageAt, emptyContainers, recordsIn } from '../chunk/stored.ts';
import { until } from '../until.ts';
import { startCloud } from './cloud.ts';

const objects = 8;

interface Row<State> {
  readonly name: string;
  readonly state: State | null;
}
interface RepairState {
  readonly missing: number;
  readonly damaged: number;
  readonly repairedBytes: number;
}
interface ScrubState {
  readonly running: boolean;
  readonly lastPass: { readonly endedAtMs: number; readonly chunks: number; readonly damaged: number } | null;
}

test('shoal repair, shoal scrub: damage and loss on a disk are found, mended and told', async (t) => {
  t.timeout(600_000);
  const cloud = await startCloud(3);
  t.teardown(() => cloud.stop());
  const shoal = (...words: string[]) => cloud.shoalOk(...words, '--cloud', 'shoal-1');
  const rows = async <State>(noun: string): Promise<Row<State>[]> =>
    JSON.parse(await shoal(noun, 'status', '--output', 'json'));
  const of = async <State>(noun: string, name: string): Promise<State> => {
    const state = (await rows<State>(noun)).find((row) => row.name === name)?.state;
    if (!state) throw new Error(`${name} does not say how its ${noun} is`);
    return state;
  };
  const { token, storageUrl } = await cloud.token('shoal-1');
  const put = async (path: string, body = Buffer.of()): Promise<void> => {
    const { status } = await fetch(`${storageUrl}/${path}`, {
      method: 'PUT',
      headers: { 'x-auth-token': token },
      body,
    });
    t.is(status, 201);
  };
  await put('c');
  for (let index = 0; index < objects; index++) await put(`c/${index}`, randomBytes(100_000));

  const folderOf = async (name: string) => join((await cloud.host(name)).dataDir, 'chunks');
  const recordsOf = async (name: string) => recordsIn(await folderOf(name));
  for (const name of ['shoal-2', 'shoal-3'])
    await until(
      `${name} has all chunks`,
      { catches: true },
      async () => (await recordsOf(name)).length === objects,
    );

  const [rotten] = await recordsOf('shoal-2');
  const good = bytesAt(rotten);
  damageAt(rotten);
  t.regex(
    (await cloud.shoal('scrub', 'run', '--cloud', 'shoal-1')).err,
    /^Started on 3 hosts\. "shoal scrub status"/,
  );
  await until('a pass has found it', { catches: true }, async () => {
    const { lastPass } = await of<ScrubState>('scrub', 'shoal-2');
    return lastPass?.damaged === 1 && lastPass.chunks === objects;
  });
  await until('it is mended', { catches: true }, async () =>
    (await recordsOf('shoal-2')).some((record) => bytesAt(record).equals(good)),
  );
  await until('and counted', { catches: true }, async () => {
    const { damaged, repairedBytes } = await of<RepairState>('repair', 'shoal-2');
    return damaged === 0 && repairedBytes >= good.length;
  });
  t.regex(await shoal('scrub', 'status'), /^NAME +POSITION +READ +RATE +DAMAGED +LAST PASS/);

  emptyContainers(await folderOf('shoal-3'));
  await shoal('scrub', 'run');
  t.deepEqual(JSON.parse(await shoal('repair', 'run', '--output', 'json')), { hosts: 3 });
  await until(
    'all chunks are back',
    { catches: true },
    async () => (await recordsOf('shoal-3')).length === objects,
  );
  await until('nothing is missing', { catches: true }, async () => {
    const { missing, damaged } = await of<RepairState>('repair', 'shoal-3');
    return missing + damaged === 0;
  });
  t.regex(await shoal('repair', 'status'), /^NAME +MISSING +DAMAGED +ONE COPY LEFT[\s\S]*\nshoal-3 +0 +0 /);
  const told = await shoal('event', 'list');
  for (const action of ['scrub.run', 'repair.run']) t.regex(told, new RegExp(`\\b${action}\\b`));

  const { pid } = await cloud.host('shoal-3');
  if (!pid) return t.fail('shoal-3 runs');
  process.kill(pid, 'SIGSTOP');
  try {
    await until('a host that is asleep is shown without a state', { catches: true }, async () => {
      const all = await rows<RepairState>('repair');
      return all.length === 3 && all.every(({ name, state }) => (state === null) === (name === 'shoal-3'));
    });
  } finally {
    process.kill(pid, 'SIGCONT');
  }
});
