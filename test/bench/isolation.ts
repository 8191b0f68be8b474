/**
 * Does object traffic delay the rest of a host? One host of three takes all the load, and meanwhile these are timed on it:
 *
 *   flush   fio writes 4 KiB to a replicated volume and flushes it
 *   lease   a register is changed on a quorum, as in the renewal of a lease (here that of a container)
 *   probe   `/healthcheck`, which like a membership probe waits for the main thread alone
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MiB } from '../../proto/units.ts';
import { nbdUri, runProgram } from '../disk/rig.ts';
import { until } from '../until.ts';
import { type Cloud, startCloud } from './cloud.ts';
import { distinctBytes } from './distinct-bytes.ts';
import type { BenchOptions } from './main.ts';
import { rate, share } from './rate.ts';
import { sized } from './size.ts';
import { printTable, round } from './table.ts';
import { quantile } from './times.ts';

const largeBytes = sized(32 * MiB, 2 * MiB);
const inFlight = sized(16, 2);
const pauseMs = 50;
const encryption = Buffer.from(
  '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>' +
    '</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>',
);

const call = async (url: string, method = 'GET', headers: Record<string, string> = {}): Promise<void> => {
  const answer = await fetch(url, { method, headers });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${method} ${url}: ${answer.status} ${text}`);
};

/** The median and the 99th percentile, in ms. */
const timeCalls = async (seconds: number, work: (index: number) => Promise<void>): Promise<number[]> => {
  const times: number[] = [];
  await rate(seconds, 1, async (index) => {
    const startMs = performance.now();
    await work(index);
    times.push(performance.now() - startMs);
    await sleep(pauseMs);
  });
  return [quantile(times, 0.5), quantile(times, 0.99)];
};

const timeFlushes = async (seconds: number, socket: string): Promise<number[]> => {
  const options = `--name=flush --ioengine=nbd --rw=randwrite --bs=4k --size=64M --fsync=1 --refill_buffers --randrepeat=0
    --thinktime=${pauseMs}ms --time_based --runtime=${Math.ceil(seconds * 1000)}ms --output-format=json`;
  const output = await runProgram('fio', ...options.split(/\s+/), `--uri=${nbdUri(socket)}`);
  const { percentile = {} } = JSON.parse(output.slice(output.indexOf('{'))).jobs[0].sync.lat_ns;
  return [percentile['50.000000'] / 1e6, percentile['99.000000'] / 1e6];
};

const serveVolume = async (cloud: Cloud): Promise<{ readonly socket: string } & AsyncDisposable> => {
  await cloud.shoal('volume', 'create', 'bench', '--size', '1', '--wait');
  const socket = join(cloud.data, 'bench.sock');
  const words = ['volume', 'serve', 'bench', '--socket', socket, '--data', join(cloud.data, 'shoal-1')];
  const child = spawn(process.execPath, ['cli/bin.js', ...words], { stdio: 'ignore' });
  const exited = once(child, 'exit');
  await until('the volume is served', () => existsSync(socket), 60_000);
  return {
    socket,
    async [Symbol.asyncDispose]() {
      child.kill();
      await exited;
    },
  };
};

export const benchIsolation = async ({ seconds }: BenchOptions): Promise<void> => {
  await using cloud = await startCloud();
  await using volume = await serveVolume(cloud);
  const { url, requestS3: request } = cloud;
  const auth = { 'x-auth-token': cloud.token };
  for (const name of ['plain', 'lease']) await request('PUT', `/${name}`);
  await call(`${url}/coded`, 'PUT', { ...auth, 'x-storage-policy': 'ec-2-1' });
  await request('PUT', '/coded?encryption=', encryption);

  /** The loads resolve with the bytes that they moved. */
  const put = (bucket: string, bytes: number) => (index: number) =>
    request('PUT', `/${bucket}/${bytes}-${index}`, distinctBytes(bytes)).then(() => bytes);
  const get = (bucket: string) => (index: number) =>
    request('GET', `/${bucket}/${largeBytes}-${index % inFlight}`);
  const large = `${largeBytes / MiB} MiB`;
  const loads: Record<string, (index: number) => Promise<number>> = {
    none: () => sleep(pauseMs, 0),
    'PUT 1 MiB': put('plain', MiB),
    [`PUT ${large}`]: put('plain', largeBytes),
    [`GET ${large}`]: get('plain'),
    [`PUT ${large}, encrypted, ec-2-1`]: put('coded', largeBytes),
    [`GET ${large}, encrypted, ec-2-1`]: get('coded'),
  };

  const rows: (string | number)[][] = [];
  for (const [name, load] of Object.entries(loads)) {
    const [before, startMs] = [await cloud.firstCpuMs(), performance.now()];
    let bytes = 0;
    const [flush, lease, probe] = await Promise.all([
      timeFlushes(seconds, volume.socket),
      timeCalls(seconds, (index) =>
        call(`${url}/lease`, 'POST', { ...auth, 'x-container-meta-n': `${index}` }),
      ),
      timeCalls(seconds, () => call(new URL('/healthcheck', url).href)),
      rate(seconds, inFlight, async (index) => {
        const moved = await load(index);
        bytes += moved;
      }),
    ]);
    const [after, tookMs] = [await cloud.firstCpuMs(), performance.now() - startMs];
    const mainMs = after.main - before.main;
    rows.push([
      ...[name, round(bytes / tookMs / 1000), share(mainMs, after.all - before.all)],
      bytes > 0 ? round((mainMs * MiB) / bytes) : '',
      ...[flush, lease, probe].map((times) => times.map(round).join(' / ')),
    ]);
  }
  printTable(['load', 'MB/s', 'main thread', 'its ms per MiB', 'flush', 'lease', 'probe'], rows);
  console.log(
    'main thread: its share of the CPU time of the loaded agent; flush, lease, probe: ms, median / p99',
  );
};
