/** The target that a standby reads. Nothing here writes to it. */
import { ShoalError } from '../../../proto/error.ts';
import { newestFormat } from '../../../proto/format.ts';
import { boundedMap } from '../../base/bounded-map.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { checkMarker } from '../archive/marker.ts';
import { noticesIn } from '../archive/notices.ts';
import { archiveIn } from '../archive/open-archive.ts';
import type { Archive, Manifest, TargetAccess } from '../archive/port.ts';
import { type SealedStore, sealedStore } from '../archive/sealed-store.ts';
import type { Targets } from '../port.ts';
import { isSameTarget } from '../restore/empty/outside-source.ts';
import { type TargetSystem, targetSystem } from '../target/open-store.ts';
import { type Contents, chooseNext, deadEndOf } from './choose-next.ts';
import { manifestCacheBytes } from './limits.ts';
import type { DeadEnd, StandbyState } from './state.ts';

export interface Look {
  readonly archive: Archive;
  /** Set if the target was reached in another way than before, which the standby then keeps. */
  readonly newAccess?: TargetAccess;
  /** Undefined if the standby has the newest backup that it can follow. */
  readonly next: Manifest | undefined;
  /** Of the newest backup that it has. */
  readonly deadEnd: DeadEnd | undefined;
}

export interface FollowedTarget {
  /** A target of this cluster in the same place has the newer credentials. It asks no target. */
  access(state: StandbyState): Promise<TargetAccess>;
  /** If that fails, it tries each target of this cluster that holds the followed backups. Throws the first error. */
  look(state: StandbyState, signal: AbortSignal): Promise<Look>;
}

export const accessOf = ({
  url,
  key,
  endpoint,
  region,
  credentials,
  caCertificate,
}: TargetAccess): TargetAccess => ({
  url,
  key,
  ...(endpoint && { endpoint }),
  ...(region && { region }),
  ...(credentials && { credentials }),
  ...(caCertificate && { caCertificate }),
});

/** Two stores may have buckets of the same name. */
export const isSamePlace = (a: TargetAccess, b: TargetAccess): boolean =>
  isSameTarget(a, b) && (a.endpoint ?? '') === (b.endpoint ?? '');

/** Each backup says which target it was written to. The first site may have others with the same key. */
const holdsFollowed = ({ backups }: Contents, { clusterId, backups: [held] }: StandbyState): boolean =>
  backups.some((each) => each.clusterId === clusterId && (!held || each.targetId === held.targetId));

export const openFollowedTarget = (
  runtime: Runtime,
  targets: Pick<Targets, 'list'>,
  ownClusterId: string,
  { openStore }: TargetSystem = targetSystem,
): FollowedTarget => {
  // No name is used for two contents, so a look fetches only the manifests and notices that are new.
  const manifests = boundedMap<string, Uint8Array>(manifestCacheBytes, ({ length }) => length);
  const caching = (store: SealedStore): SealedStore => ({
    ...store,
    async get(name, signal) {
      const bytes = manifests.get(name) ?? (await store.get(name, signal));
      if (bytes && /\/(backups|promotions)\//.test(name)) manifests.set(name, bytes);
      return bytes;
    },
  });
  const access: FollowedTarget['access'] = async (state) => {
    const target = (await targets.list()).find((each) => isSamePlace(each, state.access));
    return target ? accessOf(target) : state.access;
  };

  const lookAt = async (
    at: TargetAccess,
    state: StandbyState,
    signal: AbortSignal,
  ): Promise<Look & { readonly contents: Contents }> => {
    const store = openStore(runtime, at);
    await checkMarker(store, at.key, signal);
    const sealed = caching(sealedStore(store, at.key));
    const archive = archiveIn(runtime, sealed);
    const notices = await noticesIn(sealed, ownClusterId).read(signal);
    const contents = { ...(await archive.backups(undefined, signal)), notices };
    const next = chooseNext(contents, state, ownClusterId);
    if (next && next.format > newestFormat)
      throw new ShoalError(
        'NOT_ACCEPTABLE',
        `Backup ${next.id} has format ${next.format}, and this release reads up to ${newestFormat}. Upgrade the standby to shoal ${next.release}`,
      );
    const [held] = state.backups;
    return { archive, next, contents, deadEnd: held && deadEndOf(contents, held) };
  };

  return {
    access,
    async look(state, signal) {
      const known = await access(state);
      try {
        return await lookAt(known, state, signal);
      } catch (error) {
        for (const other of (await targets.list()).map(accessOf)) {
          if (other.key !== known.key || isSamePlace(other, known)) continue;
          const found = await lookAt(other, state, signal).catch(
            reportUnexpected(runtime, 'look for the followed backups at another target', 'NOT_FOUND'),
          );
          if (found && holdsFollowed(found.contents, state)) return { ...found, newAccess: other };
        }
        throw error;
      }
    },
  };
};
