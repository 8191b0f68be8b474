/** The operating systems that a host may run, and whether this machine can run an agent at all. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { ShoalError } from '../proto/error.ts';

const debianVersions = ['12', '13'];

export const supportedSystems = `Debian ${debianVersions.join(' or ')} on x86-64`;

export interface HostSystem {
  readonly name: string;
  readonly isSupported: boolean;
}

/** `osRelease` is the text of os-release(5). */
export const systemOf = (osRelease: string, arch: string): HostSystem => {
  const field = (key: string): string | undefined =>
    new RegExp(`^${key}=["']?(.*?)["']?\\s*$`, 'm').exec(osRelease)?.[1];
  return {
    name: `${field('PRETTY_NAME') || 'An unknown system'} on ${arch === 'x64' ? 'x86-64' : arch}`,
    isSupported:
      arch === 'x64' && field('ID') === 'debian' && debianVersions.includes(field('VERSION_ID') ?? ''),
  };
};

export const thisSystem = (): HostSystem => {
  for (const path of ['/etc/os-release', '/usr/lib/os-release'])
    try {
      return systemOf(readFileSync(path, 'utf8'), process.arch);
    } catch {
      // The second file stands in for the first.
    }
  return systemOf('', process.arch);
};

/**
 * The agent imports its native libraries before it can report anything, so its callers try one first. The journal's
 * RocksDB needs the newest system libraries of them all: glibc 2.34, the libstdc++ of GCC 12, and libatomic.
 */
export const requireNativeLibraries = (): void => {
  try {
    createRequire(import.meta.resolve('hypercore'))('rocksdb-native');
  } catch (thrown) {
    const error = thrown as Error;
    const [reason = ''] = (error.cause instanceof Error ? error.cause : error).message.split('\n');
    const { name, isSupported } = thisSystem();
    const remedy = isSupported
      ? 'Install libstdc++6 and libatomic1, or install shoal again.'
      : `Hosts must run ${supportedSystems}.`;
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `${name} cannot load shoal's native libraries: ${reason.replace(/ \(required by .*/, '')}. ${remedy}`,
      { cause: error },
    );
  }
};
