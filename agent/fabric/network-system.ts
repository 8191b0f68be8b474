/** What the data plane uses of its machine: the kernel's networking, and the programs that run in it. The simulator brings its own. */
import { getServers } from 'node:dns';
import { isIP } from 'node:net';
import { firstToAnswer } from '../base/arp.ts';
import { run } from '../base/command.ts';
import { type Files, systemFiles } from '../base/files.ts';
import { hasHaproxy } from './balancer/haproxy/process.ts';
import { openBalancers } from './balancer/open-balancers.ts';
import { openInnerSocket } from './encryption/inner-socket.ts';
import { openGuestServices } from './guest-services/guest-services.ts';
import { openKernel } from './kernel.ts';
import { isDroppedOnBridge } from './system/bridge-firewall.ts';
import { connectionTableProblems } from './system/connection-table.ts';
import { openDatagrams } from './system/datagrams.ts';
import { addressSummary, readHostAddresses } from './system/host-addresses.ts';
import { watchNeighborTables } from './system/neighbor-tables.ts';
import { hasCarrier, interfaceSummary, probeKernel, readHostInterfaces } from './system/probe.ts';
import { wireguardRefusal } from './system/wireguard.ts';

const calls = {
  probeKernel,
  openKernel,
  openGuestServices,
  openBalancers,
  hasHaproxy,
  readHostInterfaces,
  interfaceSummary,
  readHostAddresses,
  addressSummary,
  watchNeighborTables,
  connectionTableProblems,
  openDatagrams,
  openInnerSocket,
  wireguardRefusal,
  hasCarrier,
  firstToAnswer,
  isDroppedOnBridge,
  run,
  resolvers: (): string[] => getServers().filter(isIP),
};

export type NetworkSystem = Readonly<typeof calls> & { readonly files: Pick<Files, 'read' | 'write'> };

export const networkSystem: NetworkSystem = { ...calls, files: systemFiles };
