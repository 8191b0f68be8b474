/** Each host's load and servers. They are asked for when they are needed, so a report is either fresh or missing. */

import { ShoalError } from '../../../proto/error.ts';
import type { GuestReport, LoadReport } from '../../../proto/message/compute.ts';
import { secondMs } from '../../../proto/units.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { hasOwnRoom } from '../../hypervisor/kinds.ts';
import { withOverhead } from '../../hypervisor/overhead.ts';
import type { Member, Members } from '../../membership/port.ts';
import type { Rpc } from '../../peer/port.ts';
import type { Runtime } from '../../runtime/ports.ts';
import { reportUnexpected } from '../../runtime/unexpected.ts';
import { computeRpc } from '../calls/rpc.ts';
import type { Claim, Claims } from '../capacity/claims.ts';
import type { ComputeVitals } from '../capacity/host-room.ts';
import { keeperParallelMax } from '../limits.ts';
import { obstacleOf, runsOnHost, taskOf } from '../move/obstacles.ts';
import type { FleetStore } from '../place/fleet.ts';
import { hostRulesOf } from '../place/host-rules.ts';
import { offerOf } from '../place/offers.ts';
import { zoneRuleOf } from '../place/server-zone.ts';
import { failsOver } from '../record/disks.ts';
import { deviceNamesOf } from '../record/passed-devices.ts';
import { allowsRebalance, defaultRank, rankOf } from '../record/priority.ts';
import type { Server } from '../record/server.ts';
import type { HostLoad } from './load-meter.ts';
import type { Guest, LoadedHost } from './loaded-host.ts';

const askTimeoutMs = 5 * secondMs;

export const isMovable = (server: Server): boolean =>
  server.wanted === 'running' &&
  !server.driver &&
  allowsRebalance(server) &&
  !obstacleOf(server) &&
  !taskOf(server);

/** What placement knows of a server without reading anything else. */
export const factsOf = (server: Server): Omit<GuestReport, 'id' | 'vcpus' | 'claimMiB' | 'use'> => ({
  ...rankOf(server),
  name: server.name,
  availabilityZone: server.availabilityZone,
  groupId: server.groupId ?? null,
  extraSpecs: server.flavor.extraSpecs,
  failsOver: failsOver(server),
  isMovable: isMovable(server),
  ...(server.rebalanced && { rebalanced: server.rebalanced }),
});

interface ReporterParts {
  readonly rpc: Rpc;
  readonly claims: Claims;
  vitals(): ComputeVitals;
  servers(): readonly Server[];
  load(): HostLoad | undefined;
  isAwaitingServers(): boolean;
}

export const serveLoadReport = (parts: ReporterParts): void =>
  computeRpc(parts.rpc).handle('compute.load', () => {
    const [measured, vitals] = [parts.load(), parts.vitals()];
    if (!measured) throw new ShoalError('BUSY', 'This host is still starting');
    const { useOf, ...load } = measured;
    const servers = new Map(parts.servers().map((server) => [server.id, server]));
    const guestOf = (claim: Claim): GuestReport => {
      const { serverId: id, projectId, vcpus, memoryMiB } = claim;
      const server = servers.get(id);
      // The other drivers have no counters, and are a part of `other`.
      const isIdle = claim.driver !== undefined || (server !== undefined && !runsOnHost(server));
      const arriving = { name: id, availabilityZone: null, groupId: null, extraSpecs: {}, isMovable: false };
      return {
        ...(server
          ? factsOf(server)
          : { ...arriving, ...defaultRank, projectId, memoryMiB, failsOver: true }),
        id,
        vcpus,
        claimMiB: withOverhead(vitals.hypervisors, claim).memoryMiB,
        // A guest that is new here may need all that it has.
        use: isIdle ? { cpu: 0, memory: 0 } : (useOf(id) ?? { cpu: vcpus, memory: memoryMiB }),
      };
    };
    return {
      ...load,
      offer: { vcpus: vitals.vcpusTotal, memoryMiB: vitals.memoryTotalMiB },
      isAwaitingServers: parts.isAwaitingServers(),
      guests: parts.claims
        .list()
        .filter(({ driver }) => !hasOwnRoom(driver))
        .map(guestOf),
    };
  });

export interface SurveyParts {
  readonly runtime: Runtime;
  readonly rpc: Rpc;
  readonly members: Members;
  readonly fleet: FleetStore;
  originalOf?(projectId: string): Promise<string | undefined>;
}

export interface Survey {
  readonly hosts: readonly LoadedHost[];
  /** They seem to be up, and sent no report: too old, too busy or still starting. */
  readonly silent: readonly Member[];
}

/** `known` replaces what the hosts say of one server. Throws QUORUM_MISSED. */
export const surveyLoad = async (parts: SurveyParts, known?: Server): Promise<Survey> => {
  const { members } = parts;
  const fleet = await parts.fleet.get();
  const zones = await parts.fleet.zones(fleet);
  const asked = members
    .list()
    .filter(({ hostId, vitals }) => members.isReachable(hostId) && vitals?.hypervisors.length !== 0);
  const reports = await Promise.all(
    asked.map(({ hostId }) =>
      computeRpc(parts.rpc)
        .request(hostId, 'compute.load', null, { timeoutMs: askTimeoutMs })
        .catch(reportUnexpected(parts.runtime, 'get the load of a host', 'NOT_IMPLEMENTED')),
    ),
  );
  // Only aggregates reserve hosts.
  const projectIds = new Set(
    fleet.aggregates.length > 0
      ? reports.flatMap((report) => report?.guests.map(({ projectId }) => projectId) ?? [])
      : [],
  );
  const originals = new Map(
    await mapLimit(projectIds, keeperParallelMax, async (id) => [id, await parts.originalOf?.(id)] as const),
  );
  const sets = new Map<string, ReadonlySet<string>>();
  const withHosts = (host: string, sent: GuestReport): Guest => {
    const guest = sent.id === known?.id ? { ...sent, ...factsOf(known) } : sent;
    const { projectId, availabilityZone, extraSpecs } = guest;
    const key = JSON.stringify([projectId, extraSpecs, availabilityZone && [availabilityZone, host]]);
    let allowedHosts = sets.get(key);
    if (!allowedHosts) {
      const rules = [
        zoneRuleOf(zones, { availabilityZone, host }),
        ...hostRulesOf(fleet, { projectId, flavor: { extraSpecs } }, originals.get(projectId)),
      ];
      const allowed = asked.filter((one) => one.state === 'alive' && rules.every((rule) => rule.allows(one)));
      allowedHosts = new Set(allowed.map(({ hostId }) => hostId));
      sets.set(key, allowedHosts);
    }
    return { ...guest, allowedHosts, devices: deviceNamesOf(guest) };
  };
  const hostOf = (member: Member, report: LoadReport): LoadedHost => ({
    ...report,
    id: member.hostId,
    name: member.name,
    devices: offerOf(member, 'qemu')?.devices?.all,
    isInUpkeep:
      member.state !== 'alive' || member.hostId === fleet.maintenance?.hostId || report.isAwaitingServers,
    guests: report.guests.map((guest) => withHosts(member.hostId, guest)),
  });
  return {
    hosts: asked.flatMap((member, at) => (reports[at] ? hostOf(member, reports[at]) : [])),
    silent: asked.filter((_, at) => !reports[at]),
  };
};
