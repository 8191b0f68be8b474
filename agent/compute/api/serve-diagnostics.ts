/** `GET /servers/ID/diagnostics`. Before 2.48 each of Nova's drivers had its own form; this is libvirt's. */

import { KiB } from '../../../proto/units.ts';
import type { Diagnostics } from '../hypervisor/port.ts';
import { requireFeatures } from '../place/offers.ts';
import { requireHost } from '../server/host-status.ts';
import type { ServerWithPorts } from './addresses.ts';
import { type Serve, serverOf } from './context.ts';
import type { View } from './microversion.ts';

const nanoseconds = (seconds: number): number => Math.round(seconds * 1e9);

/** Null stands for a counter that the driver does not have. */
const nicCounters = Object.fromEntries(
  ['rx', 'tx'].flatMap((way) =>
    ['octets', 'errors', 'drop', 'packets', 'rate'].map((name) => [`${way}_${name}`, null]),
  ),
);

const viewDiagnostics = (
  server: ServerWithPorts,
  { uptimeSeconds, residentMiB, cpuSeconds, disks }: Diagnostics,
): View => ({
  state: server.vmState === 'paused' ? 'paused' : 'running',
  driver: 'libvirt',
  hypervisor: 'qemu',
  hypervisor_os: 'linux',
  uptime: uptimeSeconds,
  config_drive: server.hasConfigDrive !== false,
  num_cpus: cpuSeconds.length,
  num_nics: server.ports.length,
  num_disks: disks.length,
  memory_details: { maximum: server.flavor.memoryMiB, used: Math.min(residentMiB, server.flavor.memoryMiB) },
  cpu_details: cpuSeconds.map((seconds, id) => ({ id, time: nanoseconds(seconds), utilisation: null })),
  nic_details: server.ports.map(({ macAddress }) => ({ mac_address: macAddress, ...nicCounters })),
  disk_details: disks.map((disk) => ({
    read_bytes: disk.readBytes,
    read_requests: disk.reads,
    write_bytes: disk.writtenBytes,
    write_requests: disk.writes,
    errors_count: disk.errors,
  })),
});

const viewOldDiagnostics = (
  server: ServerWithPorts,
  { residentMiB, cpuSeconds, disks }: Diagnostics,
): View => ({
  memory: server.flavor.memoryMiB * KiB,
  'memory-rss': residentMiB * KiB,
  ...Object.fromEntries(cpuSeconds.map((seconds, id) => [`cpu${id}_time`, nanoseconds(seconds)])),
  ...Object.fromEntries(
    disks.flatMap(({ readBytes, reads, writtenBytes, writes, errors }, place) =>
      Object.entries({
        read: readBytes,
        read_req: reads,
        write: writtenBytes,
        write_req: writes,
        errors,
      }).map(([name, value]) => [`vd${String.fromCharCode(97 + place)}_${name}`, value]),
    ),
  ),
});

export const showDiagnostics: Serve = async (context, request, { minor }) => {
  const server = await serverOf(context, request);
  requireFeatures(context.members, server, 'diagnostics');
  const found = await context.probes.diagnose(
    requireHost(context.members, server, 'get the diagnostics of'),
    server.id,
  );
  return { body: (minor >= 48 ? viewDiagnostics : viewOldDiagnostics)(server, found) };
};
