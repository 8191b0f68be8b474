/** `shoal server ssh`: finds the server's address, waits for its SSH server, and runs OpenSSH's client. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { makeFolderSync } from '../../agent/base/durable-path.ts';
import { hasUnmanagedPort, lanAddressOf } from '../../proto/client/lan.ts';
import { addressesOf } from '../../proto/client/launch.ts';
import { pollUntil } from '../../proto/client/wait.ts';
import { ShoalError } from '../../proto/error.ts';
import type { Server } from '../../proto/rest/compute/server-answer.ts';
import { KiB, secondMs } from '../../proto/units.ts';
import type { Client } from '../client.ts';
import { images } from '../image/images.ts';
import { wholeNumber } from '../option-values.ts';
import { say } from '../output.ts';
import { showBootProgress } from './boot-progress.ts';
import { plainText } from './plain-text.ts';
import { sshForwardOf, waitForStart } from './servers.ts';
import { configFolder, ownKeyFor } from './ssh-key.ts';

export interface SshOptions {
  readonly login?: string;
  readonly identity?: string;
  readonly fixedIp?: boolean;
  /** Seconds. */
  readonly timeout: number;
  /** The server was created a moment ago, and is known to be booting. */
  readonly isNew?: boolean;
}

export const withSshOptions = (command: Command): Command =>
  command
    .option('-l, --login <user>', 'user name (default: root, or the user that cloud-init or the image names)')
    .option('-i, --identity <file>', 'private key')
    .option('--timeout <seconds>', 'how long to wait for the guest to boot', wholeNumber, 300);

interface Target {
  readonly address: string;
  readonly port: number;
}

/** ssh's own failures; any other status is that of the remote command. */
const sshFailed = 255;
const probeTimeoutMs = 60 * secondMs;
const probeOutputCharsMax = 4 * KiB;
/** What cloud-init answers to a login as root. */
const redirection = /Please login as the user "([\w.][\w.-]*)"/;
const keyRefused = /Permission denied \(/;
/** A new guest may answer SSH before cloud-init has created the user and installed the key. */
const keyWaitMs = 30 * secondMs;
const stillBooting = /Connection (refused|reset|closed|timed out)|No route to host|System is booting up/;

const isThisMachine = (host: string): boolean =>
  host.startsWith('127.') ||
  Object.values(networkInterfaces())
    .flat()
    .some((own) => own?.address === host.replace(/^\[|\]$/g, ''));

const keyHint = ({ key_name }: Server): string => {
  const file = ownKeyFor(key_name);
  return file === undefined ? '' : ` with the key ${JSON.stringify(file)}`;
};

const findTarget = async (api: Client, server: Server, options: SshOptions): Promise<Target> => {
  const refusal = (reason: string): ShoalError =>
    new ShoalError('CONFLICT', `Cannot connect to server "${server.name}": ${reason}`);
  // A guest keeps running while its agent is down, so UNKNOWN is worth a try.
  if (/^(SHUTOFF|PAUSED|SUSPENDED|SHELVED)/.test(server.status)) throw refusal(`it is ${server.status}`);
  const forward = server.status === 'UNKNOWN' ? null : await sshForwardOf(api, server.id);
  if (forward && !isThisMachine(forward.host))
    throw refusal(`it has user-mode networking. Run this command on its host, ${forward.host}`);
  if (forward) return { address: '127.0.0.1', port: forward.port };
  const address =
    addressesOf(server, options.fixedIp ? 'fixed' : 'floating')[0] ?? (await lanAddressOf(api, server.id));
  if (address !== undefined) return { address, port: 22 };
  if (server.status === 'UNKNOWN') throw refusal('its host is down');
  if (addressesOf(server, 'fixed').length === 0)
    throw refusal(
      (await hasUnmanagedPort(api, server.id))
        ? `the LAN gives it its address, which shoal does not know. Look it up in the LAN's DHCP server or with "shoal server console ${server.id}", and then run ssh${keyHint(server)}`
        : 'it has no address',
    );
  throw refusal(
    `it has no floating IP. Add one with "shoal floating-ip create --server ${server.id}", or use --fixed-ip`,
  );
};

/** Host keys are remembered by server id, because addresses and forwarded ports are reused. */
const argumentsOf = (serverId: string, { address, port }: Target, identity: string | undefined): string[] => {
  const knownHosts = JSON.stringify(join(configFolder(), 'known_hosts').replaceAll('%', '%%'));
  return [
    ...(identity === undefined ? [] : ['-i', identity]),
    `-oHostKeyAlias=${serverId}`,
    `-oUserKnownHostsFile=${knownHosts}`,
    '-oStrictHostKeyChecking=accept-new',
    '-oCheckHostIP=no',
    `-p${port}`,
    '--',
    address,
  ];
};

const exitStatusOf = async (ssh: ChildProcess): Promise<number> => {
  const [status] = await once(ssh, 'close').catch((cause: unknown) => {
    throw new ShoalError('NOT_FOUND', 'Cannot run ssh. Install it with "apt-get install openssh-client"', {
      cause,
    });
  });
  return status ?? sshFailed;
};

/** Tries to log in without asking the user anything. */
const probe = async (args: readonly string[]): Promise<{ isUp: boolean; output: string }> => {
  const ssh = spawn('ssh', ['-n', '-oBatchMode=yes', '-oConnectTimeout=10', ...args, 'true'], {
    timeout: probeTimeoutMs,
  });
  let output = '';
  for (const stream of [ssh.stdout, ssh.stderr])
    stream.on('data', (data: Buffer) => {
      output = `${output}${data}`.slice(-probeOutputCharsMax);
      if (redirection.test(output)) ssh.kill();
    });
  return { isUp: (await exitStatusOf(ssh)) !== sshFailed || !stillBooting.test(output), output };
};

/** The image's `os_admin_user`. Its owner chose the text, so only a plain name is passed to ssh. */
const imageUserOf = async (api: Client, { image }: Server): Promise<string | undefined> => {
  const found = image === '' ? undefined : await images.show(api, image.id).catch(() => undefined);
  return /^\w[\w.-]*$/.exec(String(found?.os_admin_user ?? ''))?.[0];
};

/** Returns the user to log in as: root if that works, else the one that cloud-init or the image names. */
const waitForLogin = async (
  api: Client,
  server: Server,
  args: readonly string[],
  options: SshOptions,
): Promise<string> => {
  const endMs = performance.now() + options.timeout * secondMs;
  using waiting = new DisposableStack();
  let isWaiting = false;
  const beginWaiting = (): void => {
    if (isWaiting) return;
    isWaiting = true;
    say('Waiting for the server to answer SSH...');
    waiting.use(showBootProgress(api, server.id));
  };
  if (options.isNew) beginWaiting();
  let keyDueMs: number | undefined;
  const look = async (): Promise<string | false> => {
    let user = options.login ?? 'root';
    let tried = await probe(['-l', user, ...args]);
    if (options.login === undefined) {
      const named = keyRefused.test(tried.output)
        ? await imageUserOf(api, server)
        : redirection.exec(tried.output)?.[1];
      user = named ?? user;
      if (user !== 'root') tried = await probe(['-l', user, ...args]);
    }
    const isKeyLate = options.isNew && ownKeyFor(server.key_name) && keyRefused.test(tried.output);
    if (isKeyLate) keyDueMs ??= Math.min(endMs, performance.now() + keyWaitMs);
    if (tried.isUp && !(isKeyLate && performance.now() < (keyDueMs ?? 0))) return user;
    if (performance.now() >= endMs)
      throw new ShoalError(
        'TIMEOUT',
        `Server "${server.name}" did not answer SSH within ${options.timeout} s (${plainText(tried.output).trim().split('\n').at(-1)}). Check its security groups and its console log`,
      );
    beginWaiting();
    return false;
  };
  return await pollUntil(look, { everyMs: secondMs });
};

/** Returns ssh's exit status. */
export const runSsh = async (
  api: Client,
  found: Server,
  command: readonly string[],
  options: SshOptions,
): Promise<number> => {
  const server = found.status === 'UNKNOWN' ? found : await waitForStart(api, found.id);
  const target = await findTarget(api, server, options);
  makeFolderSync(configFolder());
  const args = argumentsOf(server.id, target, options.identity ?? ownKeyFor(server.key_name));
  const user = await waitForLogin(api, server, args, options);
  return exitStatusOf(spawn('ssh', ['-l', user, ...args, ...command], { stdio: 'inherit' }));
};
