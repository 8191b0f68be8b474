/** Operators know volumes and servers, and not the ids of the disks under them. */
import { isTransient, ShoalError } from '../../../proto/error.ts';
import { secondMs } from '../../../proto/units.ts';
import { mapLimit } from '../../base/map-limit.ts';
import type { Compute } from '../../compute/port.ts';
import type { WaitingLogs } from '../../disk/log/waiting-logs.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { within } from '../../runtime/within.ts';
import type { ReadOptions } from '../../table/port.ts';
import type { Store } from '../../table/transaction/port.ts';
import { volumes } from '../../volume/model/collections.ts';

const disksAtOnce = 16;
/** A recovery must not wait long for names. */
export const quorumWaitMs = 3 * secondMs;

export interface DiskUser {
  /** Such as `volume "data" (ID) of server "db" (ID)`. */
  readonly text: string;
  /** Those of the volume, the server and the disk, as far as there are any, in this order. */
  readonly ids: readonly string[];
}

/** By disk id. Throws QUORUM_MISSED. */
export type FindUsers = (diskIds: Iterable<string>, options?: ReadOptions) => Promise<Map<string, DiskUser>>;

interface UserParts {
  readonly disks: Pick<WaitingLogs, 'ownerOf'>;
  readonly volumes: { readonly store: Pick<Store, 'reader'> };
  readonly compute: Pick<Compute, 'serverNames'>;
}

export const diskUsers =
  (parts: UserParts): FindUsers =>
  async (diskIds, options) => {
    const reader = parts.volumes.store.reader(options);
    const projects = new Map<string, Promise<ReadonlyMap<string, string>>>();
    const serverName = async (projectId: string, id: string): Promise<string | undefined> => {
      if (!projects.has(projectId)) projects.set(projectId, parts.compute.serverNames(projectId, options));
      return (await projects.get(projectId))?.get(id);
    };
    const userOf = async (diskId: string): Promise<DiskUser> => {
      const { projectId = '', writerId = '' } = (await parts.disks.ownerOf(diskId, options)) ?? {};
      const isOnDisk = (volume: { readonly diskId: string | null }): boolean => volume.diskId === diskId;
      const isOwnDisk = async (): Promise<boolean> => (await serverName(projectId, writerId)) !== undefined;
      // The disk of a volume that was transferred still names the old project.
      const volume =
        (await volumes.find(reader, 'project', projectId)).find(isOnDisk) ??
        ((await isOwnDisk()) ? undefined : (await volumes.all(reader)).find(isOnDisk));
      const name = await serverName(volume?.projectId ?? projectId, writerId);
      const server = name === undefined ? '' : ` of server ${JSON.stringify(name)} (${writerId})`;
      const unattached = server ? 'a disk' : `disk ${diskId}`;
      return {
        text: (volume ? `volume ${JSON.stringify(volume.name ?? '')} (${volume.id})` : unattached) + server,
        ids: [...(volume ? [volume.id] : []), ...(server ? [writerId] : []), diskId],
      };
    };
    return new Map(
      await mapLimit(new Set(diskIds), disksAtOnce, async (id) => [id, await userOf(id)] as const),
    );
  };

/** `read` with a quorum, or else from the copies that are left, which may be behind. */
export const orAnyCopy = async <T>(
  runtime: Pick<Runtime, 'timers'>,
  read: (options?: ReadOptions) => Promise<T>,
): Promise<T> => {
  const late = (): never => {
    throw new ShoalError('TIMEOUT', 'No quorum has answered');
  };
  return within(runtime, quorumWaitMs, read(), late).catch((error: unknown) => {
    if (!isTransient(error)) throw error;
    return read({ fromAnyCopy: true });
  });
};
