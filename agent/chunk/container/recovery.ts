/** Runs the recovery of the index beside the agent's other work, and repeats it after a failure, such as a full disk. */
import { ShoalError } from '../../../proto/error.ts';
import type { ChunkId } from '../../../proto/ids.ts';
import type { Timers } from '../../runtime/ports.ts';
import { recoveryWaitMs } from '../limits.ts';
import { type Copy, isSingle } from './copies.ts';
import { type RecoveryParts, recoverContainers, recoverSingles } from './recover.ts';

export interface Recovery {
  /** Resolves when it is complete. Throws if this attempt fails. */
  done(): Promise<void>;
  /** As `Copies.find`, and also looks for a single file whose entry is still missing or wrong. */
  find(name: ChunkId): Promise<Copy | undefined>;
  /** Throws BUSY while a chunk without an entry may still be in a container. */
  checkAbsence(name: ChunkId): void;
}

export const startRecovery = async (
  parts: RecoveryParts & { readonly timers: Pick<Timers, 'after' | 'sleep'> },
): Promise<Recovery> => {
  const { copies, timers, log } = parts;
  const found = [...copies.homeOf].flatMap(([container, home]) =>
    container === home.singles ? [] : container,
  );
  let [hasContainers, hasSingles] = [false, false];
  let attempt: Promise<void> | undefined;
  const recover = async (): Promise<void> => {
    if (!hasContainers) await recoverContainers(parts, found);
    hasContainers = true;
    await recoverSingles(parts, () => timers.sleep(0));
    hasSingles = true;
  };
  const done = (): Promise<void> => {
    attempt ??= recover().catch((thrown: unknown) => {
      attempt = undefined;
      throw thrown;
    });
    return attempt;
  };

  const waited = Promise.withResolvers<void>();
  const cancel = timers.after(recoveryWaitMs, waited.resolve);
  const first = done().catch((thrown: unknown) => log.warn('cannot index the chunks yet', { thrown }));
  await Promise.race([first, waited.promise]);
  cancel();

  return {
    done,
    async find(name) {
      const copy = copies.find(name);
      if (hasSingles || (copy && !isSingle(copy))) return copy;
      if (copy && (await copy.home.directory.singles.sizeOf(name)) !== undefined) return copy;
      for (const home of copies.homes) {
        const length = await home.directory.singles.sizeOf(name);
        if (length !== undefined) return { home, container: home.singles, at: 0, length };
      }
      return copies.find(name);
    },
    checkAbsence(name) {
      if (!hasContainers && found.some((container) => !parts.index.usages.get(container)?.isSealed))
        throw new ShoalError(
          'BUSY',
          `Cannot look for chunk ${name} yet: this host is indexing its containers`,
        );
    },
  };
};
