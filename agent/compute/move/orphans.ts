/** Names the servers that should run, and whose host is gone and cannot say that they do not. Its watcher does. */
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import type { HostId } from '../../../proto/ids.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { asObserved, hostStatusOf } from '../record/host-status.ts';
import { isEvacuating, isStranded } from '../record/move-transitions.ts';
import type { Server } from '../record/server.ts';

/** A watcher lists a host's servers at least every 30 s. After this it is another's turn, or the host has none left. */
const keptMs = 40 * secondMs;

interface Orphans {
  /** With all servers that the host has now. */
  note(host: string, servers: readonly Server[]): void;
  findings(): CheckResult[];
}

const waitsForLease =
  "It starts on another host once its host's lease has run out, up to five and a half minutes after the agent has stopped.";

/** Asked at each check, because the removal of a host changes no record. */
const whyDown = (members: Members, server: Server): string | undefined => {
  const { vmState, fault } = asObserved(members, server);
  const member = members.get(server.host as HostId);
  if (isEvacuating(server) && vmState !== 'error')
    return !member || member.state === 'left' ? waitsForLease : undefined;
  if (vmState !== 'error') return undefined;
  // A failover keeps an error.
  const isWaiting = !member && !isEvacuating(server) && isStranded(server) && server.vmState !== 'error';
  return isWaiting ? `${fault?.message} ${waitsForLease}` : `${fault?.message}`;
};

export const openOrphans = ({
  runtime: { clock },
  members,
}: {
  readonly runtime: Runtime;
  readonly members: Members;
}): Orphans => {
  const byHost = new Map<string, { readonly servers: readonly Server[]; readonly untilMs: number }>();
  return {
    note(host, own) {
      const servers = own.filter(({ wanted }) => wanted === 'running');
      byHost.set(host, { servers, untilMs: clock.monotonicMs() + keptMs });
    },
    findings() {
      for (const [host, { untilMs }] of byHost)
        if (untilMs < clock.monotonicMs() || hostStatusOf(members, { host }) === 'up') byHost.delete(host);
      return [...byHost.values()]
        .flatMap(({ servers }) => servers)
        .flatMap((server) => {
          const { id, name } = server;
          const why = whyDown(members, server);
          if (why === undefined) return [];
          return clusterFinding('SERVER_DOWN', `Server ${id} does not run. ${why}`, {
            type: 'server',
            id,
            name,
          });
        });
    },
  };
};
