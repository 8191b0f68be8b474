/** Ordinary mistakes that keep the agent program from running, each told as a sentence with a remedy. */
import { existsSync, statSync } from 'node:fs';
import { constants, networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import { ShoalError } from '../../proto/error.ts';
import { isPresent } from '../base/absent.ts';
import { isDiskFull } from '../base/disk-full.ts';
import { configFileOf, type HostConfig, portsOf } from './host-config.ts';
import { bindError, busyPorts } from './own-address.ts';

const ownAddresses = (): string[] =>
  Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .flatMap(({ family, internal, address }) => (family === 'IPv4' && !internal ? address : []));

const listenFault = async (directory: string, config: HostConfig): Promise<string | undefined> => {
  const [{ address }, file] = [config, configFileOf(directory)];
  if ((await bindError(address, 0, false)) === 'EADDRNOTAVAIL')
    return (
      `Cannot listen on ${address}: this machine does not have that address (it has ${ownAddresses().join(', ') || 'none'}). ` +
      `Give it the address back, or change "address" in ${file}`
    );
  const [busy] = await busyPorts(address, portsOf(config));
  if (!busy) return undefined;
  const { port, name, code } = busy;
  const remedy =
    code === 'EADDRINUSE'
      ? `another program uses it. Stop that program, which "ss -tulpn sport = :${port}" names`
      : `the system refuses it (${code}). Run the agent as root`;
  return `Cannot listen on ${address} port ${port} (${name}): ${remedy}, or change "port" in ${file}`;
};

/**
 * Call it with the directory locked, before anything listens: libraries report these faults in their own ways, and
 * some only after the other hosts have seen this one come up.
 */
export const checkStart = async (directory: string, config: HostConfig): Promise<void> => {
  const key = join(directory, 'key');
  // A new key would make this another host, which the cluster does not know.
  if (!isPresent(key))
    throw new ShoalError(
      'DAMAGED',
      `Cannot read ${key}: there is no such file. Put it back, or remove this host from the cluster, empty ${directory} and join again`,
    );
  const fault = await listenFault(directory, config);
  if (fault) throw new ShoalError('INTERNAL', fault);
};

/** `rmSync` gives these with an empty code, and only in the C library's words. */
const codesByText = { 'Read-only file system': 'EROFS', 'Input/output error': 'EIO' };

/** The innermost error of the system. LMDB gives its number as the code. */
const systemErrorIn = (thrown: unknown): { readonly code: string; readonly path?: string } | undefined => {
  if (!(thrown instanceof Error)) return undefined;
  const { code: given, path } = thrown as { code?: unknown; path?: string };
  const code =
    given === '' ? Object.entries(codesByText).find(([text]) => thrown.message.includes(text))?.[1] : given;
  const [name] = Object.entries(constants.errno).find((entry) => entry.includes(code as string)) ?? [];
  return systemErrorIn(thrown.cause) ?? (name ? { code: name, ...(path && { path }) } : undefined);
};

/** The path, or the nearest folder above it that this user can see. */
const nearestVisible = (path: string): string => (existsSync(path) ? path : nearestVisible(dirname(path)));

const deniedText = (path: string, directory: string): string => {
  const uid = process.geteuid?.();
  const remedy =
    uid === 0 || statSync(path).uid === uid
      ? 'Check its mode with "ls -ld" and its attributes with "lsattr -d"'
      : `Run the command with sudo, or give ${directory} and all in it to this user`;
  return `Cannot use ${path}: permission denied. ${remedy}`;
};

const full =
  'the disk is full. Enlarge it, or delete files outside the data directory; "df -h" and "df -i" show what is left';
const notFolder = 'a file stands where a folder must be. Move it away, or check --data';
const fileFaults: Readonly<Record<string, string>> = {
  EROFS: 'its file system is read-only. Look for disk errors in "dmesg", and mount it for writing',
  EIO: 'the disk reports an I/O error. See "dmesg", and repair or replace the disk',
  ENOTDIR: notFolder,
  EEXIST: notFolder,
  EMFILE: 'too many files are open. Raise the limit with "ulimit -n" or LimitNOFILE',
};

/** Undefined unless a file or a disk is the cause. */
export const fileFaultOf = (thrown: unknown, directory: string): string | undefined => {
  const { code = '', path = directory } = systemErrorIn(thrown) ?? {};
  if (code === 'EACCES' || code === 'EPERM') return deniedText(nearestVisible(path), directory);
  const why = code === 'ENOSPC' || isDiskFull(thrown) ? full : fileFaults[code];
  return why && `Cannot use ${path}: ${why}`;
};
