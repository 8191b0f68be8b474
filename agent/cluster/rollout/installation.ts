/** This machine in a rollout: how shoal is installed on it, and the folder in which `guard.sh` replaces it. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { readFile, realpath, rm, statfs } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ShoalError } from '../../../proto/error.ts';
import { newestFormat } from '../../../proto/format.ts';
import { bytes } from '../../../proto/size-text.ts';
import { KiB } from '../../../proto/units.ts';
import { isPresent } from '../../base/absent.ts';
import { fillFileAtomic, writeFileAtomic } from '../../base/atomic-file.ts';
import { makeFolder, removePath } from '../../base/durable-path.ts';
import { reserveBytesDefault } from '../../chunk/limits.ts';
import { runProgram } from '../../hypervisor/program.ts';
import { dataDirectoryCopies, installationCopies, prepareTimeoutMs, trialSeconds } from './limits.ts';
import type { Stage } from './record.ts';

export interface PackageFacts {
  readonly release: string;
  readonly sha256: string;
  readonly isDeb: boolean;
  readonly unpackedBytes: number;
}

export interface Prepared {
  readonly rolloutId: string;
  readonly stage: Stage;
  readonly why: string | undefined;
}

/** What rollouts do to the machine. Errors of programs have their last line as the message. */
export interface Installation {
  bootId(): string;
  /** Why this host cannot take the package, or without one, cannot be rebooted. */
  blockers(facts?: PackageFacts): Promise<string[]>;
  /** Checks a private copy of the package, which exists while `use` runs. One call at a time. */
  inspect<T>(
    source: AsyncIterable<Uint8Array>,
    use: (facts: PackageFacts, copy: string) => Promise<T>,
  ): Promise<T>;
  /** Stores and checks the package, and saves the present release. Changes nothing outside its folder. */
  prepare(rolloutId: string, sha256: string, source: AsyncIterable<Uint8Array>): Promise<void>;
  prepared(): Prepared | undefined;
  guard(command: 'begin' | 'start' | 'keep' | 'return'): Promise<unknown>;
  /** Deletes the package and the saved release. */
  discard(): Promise<void>;
  reboot(): Promise<unknown>;
}

const guardSource = new URL('./guard.sh', import.meta.url);
const debPrefix = '/usr/lib/shoal';
const launcher = 'dist/cli/packaging/shoal';
/** Of an installation, where this file lies below `dist/`. */
const ownPrefix = join(import.meta.dirname, '../../../..');

const folderIn = (directory: string): string => join(directory, 'upgrade');

const lineOf = (directory: string, name: string): string | undefined => {
  const path = join(folderIn(directory), name);
  return isPresent(path) ? readFileSync(path, 'utf8').trim() : undefined;
};

/** The newest format level that this host may advertise: that of the release to which it can still return. */
export const formatHeldIn = (directory: string): number =>
  Math.min(
    newestFormat,
    (lineOf(directory, 'rollout') && Number(lineOf(directory, 'format'))) || newestFormat,
  );

const spaceBlockers = async (path: string, wantedBytes: number): Promise<string[]> => {
  const { bavail, bsize } = await statfs(path);
  return bavail * bsize < wantedBytes
    ? [`${path} has ${bytes(bavail * bsize)} free, and needs ${bytes(wantedBytes)}`]
    : [];
};

export const openInstallation = (directory: string, signal: AbortSignal): Installation => {
  const folder = folderIn(directory);
  const checkFolder = `${folder}-check`;
  const removeCheck = (): Promise<void> => rm(checkFolder, { recursive: true, force: true }).catch(() => {});
  // The last agent may have died during a check.
  const cleared = removeCheck();

  const run = async (program: string, ...args: string[]): Promise<string> => {
    const { status, stdout, stderr } = await runProgram(program, args, {
      timeoutMs: prepareTimeoutMs,
      signal,
    });
    if (status !== 0)
      throw new ShoalError('UNPROCESSABLE', stderr.split('\n').at(-1) || `${program} has failed`);
    return stdout.trim();
  };
  const guard = (command: string, place = folder): Promise<string> =>
    run('sh', join(place, 'guard'), command);

  /** The program of `shoal.service`, if that unit is this agent. Any other agent, as of a dev cluster, does not own the machine. */
  const unitProgram = async (): Promise<string | undefined> => {
    const unit = await run('systemctl', 'show', 'shoal.service', '--property=MainPID,ExecStart').catch(
      () => '',
    );
    return unit.split('\n').includes(`MainPID=${process.pid}`) ? /\bpath=(\S+)/.exec(unit)?.[1] : undefined;
  };

  /** Returns the package's checksum. */
  const fill = async (place: string, source: AsyncIterable<Uint8Array>): Promise<string> => {
    await removePath(place);
    await makeFolder(place);
    await writeFileAtomic(join(place, 'guard'), await readFile(guardSource));
    await writeFileAtomic(join(place, 'beside'), `${ownPrefix}.${basename(place)}\n`);
    const hash = createHash('sha256');
    await fillFileAtomic(join(place, 'package'), async (file) => {
      for await (const piece of source) {
        hash.update(piece);
        await file.appendFile(piece);
      }
    });
    return hash.digest('hex');
  };

  const blockers: Installation['blockers'] = async (facts) => {
    const program = await unitProgram();
    if (!program) return ['its agent does not run as shoal.service under systemd'];
    if (!facts) return [];
    if ((await realpath(program).catch(() => '')) !== join(ownPrefix, launcher))
      return ['it runs from a checkout or from npm. Install it with install.sh or the .deb'];
    if (ownPrefix === debPrefix && !facts.isDeb)
      return ['it was installed from a .deb, and cannot take a tarball'];
    if (/[^\w/.+-]/.test(directory))
      return ['the path of its data directory has characters that a unit cannot hold'];
    return [
      ...(await spaceBlockers(directory, dataDirectoryCopies * facts.unpackedBytes + reserveBytesDefault)),
      ...(await spaceBlockers(ownPrefix, installationCopies * facts.unpackedBytes)),
    ];
  };

  return {
    bootId: () => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim(),
    blockers,
    guard,
    async inspect(source, use) {
      await cleared;
      try {
        const sha256 = await fill(checkFolder, source);
        const [, release, kiB, kind] =
          /^(\d+\.\d+\.\d+) (\d+) (\w+)$/.exec(await guard('check', checkFolder)) ?? [];
        if (!release) throw new ShoalError('UNPROCESSABLE', 'it does not name its release');
        return await use(
          { release, sha256, isDeb: kind === 'deb', unpackedBytes: Number(kiB) * KiB },
          join(checkFolder, 'package'),
        );
      } finally {
        await removeCheck();
      }
    },
    async prepare(rolloutId, sha256, source) {
      try {
        if ((await fill(folder, source)) !== sha256)
          throw new ShoalError('DAMAGED', 'the package has a wrong checksum');
        const bin = dirname((await unitProgram()) ?? '');
        const values = {
          format: newestFormat,
          seconds: trialSeconds,
          ...(ownPrefix !== debPrefix && { prefix: ownPrefix, bin }),
        };
        for (const [name, value] of Object.entries(values))
          await writeFileAtomic(join(folder, name), `${value}\n`);
        await guard('prepare');
        // Last, because a folder without it counts for nothing.
        await writeFileAtomic(join(folder, 'rollout'), `${rolloutId}\n`);
      } catch (error) {
        await removePath(folder);
        throw error;
      }
    },
    prepared() {
      const rolloutId = lineOf(directory, 'rollout');
      if (!rolloutId) return undefined;
      // A listing that meets a rename may miss the file.
      const [stage = 'installing'] = readdirSync(join(folder, 'stage')) as Stage[];
      return { rolloutId, stage, why: lineOf(directory, 'why') };
    },
    async discard() {
      if (!isPresent(folder)) return;
      if (lineOf(directory, 'rollout')) await guard('retire');
      await removePath(join(folder, 'rollout'));
      await removePath(folder);
    },
    async reboot() {
      const [blocker] = await blockers();
      if (blocker) throw new ShoalError('CONFLICT', blocker);
      return run('systemctl', 'reboot');
    },
  };
};
