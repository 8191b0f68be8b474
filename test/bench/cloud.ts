/** A cluster on this machine for a bench, and clients of Swift and S3 of one of its hosts. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { parseEnv } from 'node:util';
import { Pool } from 'undici';
import { minuteMs } from '../../proto/units.ts';
import { startCloud as startDevCluster } from '../e2e/cloud.ts';
import { cpuSecondsOf, residentBytesOf } from './cluster.ts';
import { type S3Key, signS3 } from './s3-sign.ts';
import { type Usage, usageOf } from './usage.ts';

export interface Cloud extends AsyncDisposable {
  /** The dev cluster's data directory. */
  readonly data: string;
  /** Of the account; with the token as `X-Auth-Token`. */
  readonly url: string;
  readonly token: string;
  /** What the first host's agent holds of memory that no file backs, now. */
  memoryMiB(): Promise<number>;
  /** The same, with the pages of files that it maps. */
  residentBytes(): Promise<number>;
  /** Of all hosts' agents. */
  usage(): Promise<Usage>;
  /** CPU time of the first host's agent, and of its main thread. */
  firstCpuMs(): Promise<{ readonly all: number; readonly main: number }>;
  /** Below the account: `/CONTAINER/OBJECT`. Throws when the status is not 2xx. Resolves with the bytes that came. */
  request: Request;
  /** The same at S3's door. */
  requestS3: Request;
  /** What the operator API answers to a GET, or to a change. Throws when the status is not 2xx. */
  operator(path: string, change?: { readonly method: string; readonly json: unknown }): Promise<unknown>;
  /** The command line, with this cluster's credentials. Throws when it fails. */
  shoal(...words: string[]): Promise<string>;
}

/** Bytes that need not lie in memory one after the other. */
export interface Pieces {
  readonly length: number;
  readonly pieces: Iterable<Uint8Array>;
}

export type Request = (
  method: 'PUT' | 'GET' | 'DELETE',
  path: string,
  body?: Uint8Array | Pieces,
) => Promise<number>;

/** What lmdb maps is the page cache's, and shrinks when others want it. */
const memoryMiBOf = async (pid: number): Promise<number> => {
  const [, kilobytes] = /^RssAnon:\s*(\d+) kB$/m.exec(await readFile(`/proc/${pid}/status`, 'utf8')) ?? [];
  return Number(kilobytes) / 1_024;
};

/** Of all threads of a process, or of one: `PID/task/TID`. */
const cpuMsOf = async (pid): Promise<number> => 1_000 * (await cpuSecondsOf(pid));

export const requester =
  (
    pool: Pool,
    asked: (method: string, path: string) => { path: string; headers: Record<string, string> },
  ): Request =>
  async (method, target, bytes) => {
    const { path, headers } = asked(method, target);
    const isWhole = bytes === undefined || bytes instanceof Uint8Array;
    const { statusCode, body } = await pool.request({
      ...{ method, path },
      headers: bytes === undefined ? headers : { ...headers, 'content-length': String(bytes.length) },
      body: isWhole ? (bytes ?? null) : Readable.from(bytes.pieces, { objectMode: false }),
    });
    let length = 0;
    let text = '';
    for await (const piece of body) {
      length += piece.length;
      if (statusCode >= 300) text += piece;
    }
    if (statusCode < 200 || statusCode >= 300)
      throw new Error(`${method} ${target}: ${statusCode} ${text.slice(0, 500)}`);
    return length;
  };

export const s3Requester = (pool: Pool, host: string, key: S3Key): Request =>
  requester(pool, (method, target) => {
    const [path = '', query = ''] = target.split('?');
    return { path: target, headers: signS3(key, { method, host, path, query }) };
  });

export const startCloud = async (hosts = 3): Promise<Cloud> => {
  const cluster = await startDevCluster(hosts);
  const data = cluster.directory;
  try {
    let { token, storageUrl: account } = await cluster.token('shoal');
    const { origin, pathname } = new URL(account);
    const pool = new Pool(origin, { connections: 64, pipelining: 1 });
    const env = parseEnv(await readFile(join(data, 's3.env'), 'utf8'));
    const s3 = new URL(env.AWS_ENDPOINT_URL ?? '');
    const s3Pool = new Pool(s3.origin, { connections: 64, pipelining: 1 });
    const key = { access: env.AWS_ACCESS_KEY_ID ?? '', secret: env.AWS_SECRET_ACCESS_KEY ?? '' };
    const pids = (await cluster.hosts()).map(({ pid }) => pid);
    // A token lasts an hour, and some benchmarks take longer.
    const renewal = setInterval(async () => {
      ({ token } = await cluster.token('shoal'));
    }, 15 * minuteMs);
    return {
      data,
      url: account,
      get token() {
        return token;
      },
      memoryMiB: () => memoryMiBOf(pids[0] ?? 0),
      residentBytes: () => residentBytesOf(pids[0] ?? 0),
      usage: () => usageOf(pids),
      firstCpuMs: async () => ({
        all: await cpuMsOf(pids[0] ?? 0),
        main: await cpuMsOf(`${pids[0]}/task/${pids[0]}`),
      }),
      request: requester(pool, (_method, path) => ({
        path: `${pathname}${path}`,
        headers: { 'x-auth-token': token },
      })),
      requestS3: s3Requester(s3Pool, s3.host, key),
      async operator(path, change) {
        const answer = await fetch(`${origin}/cluster${path}`, {
          method: change?.method ?? 'GET',
          headers: { 'x-auth-token': token, 'content-type': 'application/json' },
          ...(change && { body: JSON.stringify(change.json) }),
        });
        const text = await answer.text();
        if (!answer.ok) throw new Error(`${change?.method ?? 'GET'} ${path}: ${answer.status} ${text}`);
        return text === '' ? undefined : JSON.parse(text);
      },
      shoal: cluster.shoalOk,
      async [Symbol.asyncDispose]() {
        clearInterval(renewal);
        await Promise.all([pool.destroy(), s3Pool.destroy()]);
        await cluster.stop();
      },
    };
  } catch (thrown) {
    await cluster.stop();
    throw thrown;
  }
};
