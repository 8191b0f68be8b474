/** Gives a server that is being built to one of its alternate hosts. It has no data yet, so its local disks are made anew. */
import type { HostCalls } from '../calls/host-calls.ts';
import { roomOf } from '../capacity/server-room.ts';
import type { HostRule } from '../place/place.ts';
import { changeServer, isStillHere } from '../record/change-server.ts';
import { withFailedStart } from '../record/failed-starts.ts';
import { nextEpoch } from '../record/move-transitions.ts';
import type { Records } from '../record/records.ts';
import type { Server } from '../record/server.ts';
import { claimTried, findTarget, problemOf, type TargetParts } from './targets.ts';

export interface AlternateParts extends TargetParts {
  readonly records: Records;
  readonly hosts: Pick<HostCalls, 'claim' | 'poke'>;
}

interface Cause {
  /** It names the present host. */
  readonly why: string;
  /** Resolves once no machine of it can run there. Absent: the host has no term in the record, without which it starts none. */
  release?(): Promise<void>;
}

const moved = (server: Server, host: string): Server => ({
  ...server,
  ...(server.disks && {
    disks: server.disks.map((disk) => (disk.storage === 'local' ? { ...disk, state: 'attaching' } : disk)),
  }),
  host,
  epoch: nextEpoch(server),
  leaseTerm: undefined,
  alternates: server.alternates?.filter((other) => other !== host),
});

/** False if no host takes it. */
export const buildElsewhere = async (
  parts: AlternateParts,
  seen: Server,
  { why, release }: Cause,
): Promise<boolean> => {
  const { alternates = [], id, projectId } = seen;
  if (alternates.length === 0) return false;
  const rule: HostRule = { why: 'are no alternates', allows: ({ hostId }) => alternates.includes(hostId) };
  const isFree = (server: Server): boolean =>
    isStillHere(seen)(server) &&
    server.vmState === 'building' &&
    server.wanted !== 'deleted' &&
    (release !== undefined || server.leaseTerm === undefined);
  const search = findTarget(
    parts,
    seen,
    { room: roomOf(seen), only: null, withGroup: false, rules: [rule] },
    async (host) => {
      await claimTried(parts, host, seen);
      await release?.();
      await parts.records.byHost.put(host, id, { projectId });
      await changeServer(parts.records, seen, isFree, (server) =>
        moved(withFailedStart(server, why, parts.runtime.clock.wallMs()), host),
      );
      parts.hosts.poke(host, id);
    },
  );
  return (await problemOf(search)) === undefined;
};
