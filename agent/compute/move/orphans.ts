/** Names the servers that should run, and whose host is gone and cannot say that they do not. Its watcher does. */
import { type CheckResult, clusterFinding } from '../../../proto/finding.ts';
import { secondMs } from '../../../proto/units.ts';
import type { Members } from '../../membership/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { asObserved, hostStatusOf } from '../record/host-status.ts';
import type { Server } from '../record/server.ts';

/** A watcher lists a host's servers at least every 30 s. After this it is another's turn, or the host has none left. */
const keptMs = 40 * secondMs;

interface Orphans {
  /** With all servers that the host has now. */
  note(host: string, servers: readonly Server[]): void;
  findings(): CheckResult[];
}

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
      const servers = own
        .map((server) => asObserved(members, server))
        .filter(({ wanted, vmState }) => wanted === 'running' && vmState === 'error');
      byHost.set(host, { servers, untilMs: clock.monotonicMs() + keptMs });
    },
    findings() {
      for (const [host, { untilMs }] of byHost)
        if (untilMs < clock.monotonicMs() || hostStatusOf(members, { host }) === 'up') byHost.delete(host);
      return [...byHost.values()]
        .flatMap(({ servers }) => servers)
        .map(({ id, name, fault }) =>
          clusterFinding('SERVER_DOWN', `Server ${id} does not run. ${fault?.message}`, {
            type: 'server',
            id,
            name,
          }),
        );
    },
  };
};
