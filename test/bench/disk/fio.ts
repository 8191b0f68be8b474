/** Runs fio, and picks the figures out of its report. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

export interface FioTarget {
  /** The options that name the engine and the device: one list for each job. */
  readonly jobs: readonly (readonly string[])[];
  readonly sizeMiB: number;
  readonly env?: NodeJS.ProcessEnv;
}

export interface FioResult {
  readonly iops: number;
  readonly megabytesPerSecond: number;
  readonly requests: number;
  /** Of any read, write or flush. */
  readonly longestMs: number;
  readonly flushP99Ms: number;
}

export const nbdTarget = (sizeMiB: number, ...uris: string[]): FioTarget => ({
  sizeMiB,
  jobs: uris.map((uri) => ['--ioengine=nbd', `--uri=${uri}`]),
});

export const forSeconds = (seconds: number): string => `--runtime=${Math.ceil(seconds * 1000)}ms`;

export const runFio = async ({ jobs, sizeMiB, env }: FioTarget, options: string): Promise<FioResult> => {
  const common = `--size=${sizeMiB}M --refill_buffers --randrepeat=0 --group_reporting --output-format=json`;
  const words = [...`${common} ${options}`.split(' '), ...jobs.flatMap((job) => ['--name=job', ...job])];
  const { stdout } = await promisify(execFile)('fio', words, { env });
  const { read, write, sync } = JSON.parse(stdout.slice(stdout.indexOf('{'))).jobs[0];
  return {
    iops: read.iops + write.iops,
    megabytesPerSecond: (read.bw_bytes + write.bw_bytes) / 1e6,
    requests: read.total_ios + write.total_ios,
    longestMs: Math.max(read.clat_ns.max, write.clat_ns.max, sync.lat_ns.max) / 1e6,
    flushP99Ms: (sync.lat_ns.percentile?.['99.000000'] ?? 0) / 1e6,
  };
};
