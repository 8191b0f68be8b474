/** A host's kernel and CPU. Only the host itself knows them. */
import type { HostId } from '../../proto/ids.ts';
import { HostSystem } from '../../proto/rest/cluster/host.ts';
import type { Gauges } from '../base/gauges.ts';
import type { Members } from '../membership/port.ts';
import type { Rpc } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { tryAskHost } from './ask-host.ts';

const method = 'cluster.system';

/** Undefined for a host that is down or runs an earlier release. */
export type SystemOf = (host: HostId) => Promise<HostSystem | undefined>;

export const serveSystem = (runtime: Runtime, rpc: Rpc, members: Members, gauges: Gauges): SystemOf => {
  rpc.handle(method, () => ({
    kernel: gauges.kernel(),
    cpuModel: gauges.cpuModel(),
    cpuCount: gauges.cpuCount(),
  }));
  return (host) => tryAskHost({ runtime, rpc, members }, host, method, HostSystem);
};
