/**
 * `config.json`: what this host was told when it was made, read at every start. Written last by `init` and `join`:
 * where it stands, the host belongs to a cluster.
 */
import { existsSync, readFileSync, statfsSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { Value } from 'typebox/value';
import { asShoalError, ShoalError } from '../../proto/error.ts';
import { writeFileAtomic } from '../base/atomic-file.ts';
import { chunkDirectoriesMax } from '../cluster/settings/host-schema.ts';
import { HostConfig } from '../cluster/settings/schema.ts';
import { parseSize } from '../cluster/settings/size.ts';
import { parseHostPort } from '../peer/discovery/address-book.ts';
import { parseSeed } from '../peer/discovery/seeds.ts';
import { profiles } from './profiles.ts';

export type { HostConfig };

/** What the command line says; each falls back to what fits this machine. */
export interface HostOptions {
  readonly data: string;
  readonly hostName: string | undefined;
  readonly zone: string | undefined;
  readonly address: string | undefined;
  readonly port: string | undefined;
  readonly capacity: string | undefined;
  readonly profile: string | undefined;
  readonly chunks: readonly string[] | undefined;
}

const portDefault = 9700;
/** Left to the system, logs and image caches on the disk that holds the data. */
const diskShareDefault = 0.9;

const fileOf = (directory: string): string => join(directory, 'config.json');

export const hasConfig = (directory: string): boolean => existsSync(fileOf(directory));

const wholeNumber = (option: string, text: string): number => {
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value)) return value;
  throw new ShoalError('BAD_REQUEST', `Cannot use --${option} ${text}: it takes a whole number`);
};

const capacityOf = (text: string): number => {
  const bytes = parseSize(text);
  if (bytes !== undefined) return bytes;
  throw new ShoalError(
    'BAD_REQUEST',
    `Cannot use --capacity ${text}: it takes a whole number of bytes or a size such as 500G`,
  );
};

/** Directories on one disk share its room. */
const freeShare = (directories: readonly string[]): number => {
  const disks = new Map(directories.map((directory) => [statSync(directory).dev, statfsSync(directory)]));
  const free = [...disks.values()].reduce((sum, { bavail, bsize }) => sum + bavail * bsize, 0);
  return Math.floor(free * diskShareDefault);
};

/** They must be there: a folder made in the place of a disk that is not mounted would be filled in its stead. */
const chunkDirectoriesOf = (given: readonly string[]): string[] => {
  const paths = [...new Set(given.map((path) => resolve(path)))];
  if (paths.length > chunkDirectoriesMax)
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot use ${paths.length} directories for chunks: at most ${chunkDirectoriesMax}`,
    );
  for (const path of paths)
    if (!statSync(path, { throwIfNoEntry: false })?.isDirectory())
      throw new ShoalError('BAD_REQUEST', `Cannot use --chunks ${path}: it is no folder, make or mount it`);
  return paths;
};

/** Checks the options before anything is made. Throws BAD_REQUEST. */
export const planConfig = (options: HostOptions): Omit<HostConfig, 'hostId'> => {
  const name = options.hostName ?? hostname();
  if (!/^[A-Za-z0-9][A-Za-z0-9.-]{0,62}$/.test(name))
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot name a host ${JSON.stringify(name)}: letters, digits, dots and dashes, 63 at most`,
    );
  const profile = options.profile ?? 'lan';
  if (!(profile in profiles))
    throw new ShoalError(
      'BAD_REQUEST',
      `Cannot use --profile ${profile}: it is one of ${Object.keys(profiles).join(', ')}`,
    );
  const chunkDirectories = options.chunks && chunkDirectoriesOf(options.chunks);
  return {
    version: 1,
    name,
    zone: options.zone ?? name,
    address: options.address ?? '127.0.0.1',
    port: options.port === undefined ? portDefault : wholeNumber('port', options.port),
    capacityBytes:
      options.capacity === undefined
        ? freeShare(chunkDirectories ?? [options.data])
        : capacityOf(options.capacity),
    profile: profile as keyof typeof profiles,
    region: 'RegionOne',
    ...(chunkDirectories && { chunkDirectories }),
  };
};

export const writeConfig = (directory: string, config: HostConfig): Promise<void> =>
  writeFileAtomic(fileOf(directory), JSON.stringify(config, null, 2));

/** What the schema cannot say. Throws BAD_REQUEST. */
const checkMeetingPoints = ({ seeds = [], bootstrap = [] }: HostConfig): void => {
  for (const seed of seeds) parseSeed(seed);
  for (const node of bootstrap)
    if (!parseHostPort(node))
      throw new ShoalError(
        'BAD_REQUEST',
        `Cannot use bootstrap node ${JSON.stringify(node)}: it has the form HOST:PORT`,
      );
};

export const readConfig = (directory: string): HostConfig => {
  if (!hasConfig(directory))
    throw new ShoalError(
      'NOT_FOUND',
      `Cannot run an agent in ${resolve(directory)}: it belongs to no cluster; shoal init or shoal join makes it one of one`,
    );
  let found: unknown;
  try {
    found = JSON.parse(readFileSync(fileOf(directory), 'utf8'));
  } catch (cause) {
    throw new ShoalError(
      'DAMAGED',
      `Cannot read ${fileOf(directory)}: write it anew like another host's, with this host's own name, address, port and ` +
        `hostId (${cause instanceof Error ? cause.message : String(cause)})`,
      { cause },
    );
  }
  if (!Value.Check(HostConfig, found)) {
    const [first] = Value.Errors(HostConfig, found);
    throw new ShoalError(
      'DAMAGED',
      `Cannot read ${fileOf(directory)}: ${first?.instancePath || 'it'} ${first?.message ?? 'is wrong'}`,
    );
  }
  try {
    checkMeetingPoints(found);
  } catch (cause) {
    throw new ShoalError('BAD_REQUEST', `${asShoalError(cause).message} (in ${fileOf(directory)})`, {
      cause,
    });
  }
  return found;
};

/** The five listeners of a host, beside each other so that one number places them all. */
export const portsOf = ({ port }: Pick<HostConfig, 'port'>) => ({
  api: port,
  s3: port + 1,
  peer: port + 2,
  bulk: port + 3,
  discovery: port + 4,
});
