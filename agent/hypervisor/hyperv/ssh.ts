/** OpenSSH's client, for one host whose key is pinned. It reads no configuration, agent or known_hosts of the user. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { join, relative } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { hourMs, KiB, MiB, secondMs } from '../../../proto/units.ts';
import { writeFileAtomic } from '../../base/atomic-file.ts';
import { deadline } from '../../base/deadline.ts';
import { makeFolder } from '../../base/durable-path.ts';
import type { HyperVSettings } from '../remote/settings.ts';
import { timeoutMsOf } from '../remote/timeouts.ts';

export interface Ssh {
  /** The signal kills it. */
  spawn(command: string, signal: AbortSignal): ChildProcessWithoutNullStreams;
  /** Of a command that was spawned with this signal. Throws UNREACHABLE unless it ends with status 0. */
  outputOf(child: ChildProcessWithoutNullStreams, signal: AbortSignal): Promise<string>;
  /** By SFTP. `localPath` is in the driver's directory, and `remotePath` is a Windows path. */
  copy(direction: 'put' | 'get', localPath: string, remotePath: string, signal: AbortSignal): Promise<void>;
}

/** The host's name in our own known_hosts file. */
const alias = 'hyperv';
const outputCharsMax = MiB;
const errorCharsMax = KiB;
/** Keep-alives notice a dead host much sooner. This only ends a transfer that hangs on a live one. */
const transferTimeoutMs = 6 * hourMs;

/** Windows' SFTP server shows `D:\vms` as `/D:/vms`. */
const sftpPathOf = (path: string): string => `/${path.replaceAll('\\', '/')}`;

const optionsOf = (settings: HyperVSettings): string[] => {
  const seconds = timeoutMsOf(settings) / secondMs;
  const options = {
    HostName: settings.address,
    Port: settings.port ?? 22,
    HostKeyAlias: alias,
    StrictHostKeyChecking: 'yes',
    UserKnownHostsFile: 'known_hosts',
    GlobalKnownHostsFile: '/dev/null',
    UpdateHostKeys: 'no',
    BatchMode: 'yes',
    IdentitiesOnly: 'yes',
    IdentityAgent: 'none',
    PreferredAuthentications: 'publickey',
    ConnectTimeout: seconds,
    ServerAliveInterval: Math.ceil(seconds / 3),
    ServerAliveCountMax: 3,
    LogLevel: 'ERROR',
  };
  return [
    '-F',
    '/dev/null',
    '-i',
    settings.keyFile,
    ...Object.entries(options).map(([name, value]) => `-o${name}=${value}`),
  ];
};

export const openSsh = async (settings: HyperVSettings & { readonly directory: string }): Promise<Ssh> => {
  const { address, directory } = settings;
  await makeFolder(directory);
  await writeFileAtomic(join(directory, 'known_hosts'), `${alias} ${settings.hostKey}\n`);
  const target = [...optionsOf(settings), '--', `${settings.username}@${alias}`];

  // It must not outlive the agent, and go on writing where the next agent cleans up.
  const start = (command: readonly string[], signal: AbortSignal): ChildProcessWithoutNullStreams => {
    const env = { PATH: process.env.PATH, LC_ALL: 'C' };
    const child = spawn('setpriv', ['--pdeathsig=TERM', ...command], { cwd: directory, env, signal });
    child.on('error', () => undefined).stdin.on('error', () => undefined);
    return child;
  };

  const outputOf: Ssh['outputOf'] = async (child, signal) => {
    let [output, errors] = ['', ''];
    child.stdout.setEncoding('latin1').on('data', (piece: string) => {
      output = (output + piece).slice(-outputCharsMax);
    });
    child.stderr.setEncoding('utf8').on('data', (piece: string) => {
      errors = (errors + piece).slice(-errorCharsMax);
    });
    const status = await new Promise((resolve) => child.on('close', resolve).on('error', resolve));
    signal.throwIfAborted();
    if (status === 0) return output;
    const reason = errors.includes('Host key verification failed')
      ? 'its SSH host key is not the one in the settings'
      : errors.trim().replaceAll(/\s*\n/g, '; ') || `status ${status}`;
    throw new ShoalError('UNREACHABLE', `Cannot reach ${address} by SSH: ${reason}`);
  };

  return {
    spawn: (command, signal) => start(['ssh', '-T', ...target, command], signal),
    outputOf,
    async copy(direction, localPath, remotePath, signal) {
      using limit = deadline(`copy ${remotePath}`, transferTimeoutMs, signal);
      // Neither path can hold a quote or a wildcard: one is the driver's own, and the settings' schema limits the other.
      const paths = [relative(directory, localPath), sftpPathOf(remotePath)].map((path) => `"${path}"`);
      const batch = [direction, ...(direction === 'put' ? paths : paths.reverse())].join(' ');
      const child = start(['sftp', '-b', '-', ...target], limit.signal);
      child.stdin.end(`${batch}\n`);
      await outputOf(child, limit.signal);
    },
  };
};
