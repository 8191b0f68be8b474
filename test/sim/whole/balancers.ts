/** The load balancers of one host. As haproxy would, they take each plan, and the answering host reports that. */
import type { NetworkSystem } from '../../../agent/fabric/network-system.ts';

/** `kernel.copies` has what was last asked for. */
export const simBalancers =
  (fake: NetworkSystem, kernel): NetworkSystem['openBalancers'] =>
  (parts) => {
    const { self } = parts.members;
    const reported = new Map<string, number>();
    const report = ({ balancer: { id, hostId, spec }, problem = null }) => {
      if (hostId !== self) reported.delete(id);
      if (hostId !== self || reported.get(id) === spec.revision) return;
      reported.set(id, spec.revision);
      parts.source
        .saveReport(id, self, { revision: spec.revision, problem, failedMemberIds: [] })
        .catch(() => reported.delete(id));
    };
    return {
      ...fake.openBalancers(parts),
      follow(copies) {
        kernel.copies = copies;
        copies.forEach(report);
      },
    };
  };
