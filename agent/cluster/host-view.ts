/** A member as the operator API shows it. */

import { parseHostVersion } from '../../proto/format.ts';
import type { HostId } from '../../proto/ids.ts';
import type { Host } from '../../proto/rest/cluster/host.ts';
import type { HostUpkeep } from '../compute/port.ts';
import type { Member } from '../membership/port.ts';
import { type CostFacts, removalCosts } from './removal-costs.ts';

/** Health reports full and failed disks, and the host's `system` has its CPUs. */
const vitalsView = ({
  isRecordDiskFull: _full,
  isRecordDiskTight: _tight,
  hasNoChunkDisk: _failed,
  cpuCount: _cpus,
  ...vitals
}: NonNullable<Member['vitals']>) => ({
  ...vitals,
  hypervisors: [...vitals.hypervisors],
});

/** Only a host that nobody hears is shown as dead. */
export const asHeard = (member: Member, heard: readonly string[]): Member =>
  member.state === 'dead' && heard.includes(member.hostId) ? { ...member, state: 'suspect' } : member;

export const isInTouch = ({ state }: Member): boolean => state === 'alive' || state === 'draining';

/** What the host that is asked knows of drains and maintenance. */
export interface UpkeepFacts extends Pick<CostFacts, 'codes'> {
  readonly retained: readonly HostId[];
  readonly maintenance: ReturnType<HostUpkeep['current']>;
}

export const hostView = (member: Member, facts: CostFacts & UpkeepFacts, self: HostId): Host => {
  const { layout, retained, maintenance } = facts;
  const { hostId, name, state, incarnation, card, vitals } = member;
  return {
    hostId,
    name,
    zone: card?.zone ?? '',
    state,
    incarnation,
    version: parseHostVersion(card?.version ?? '').release,
    apiUrl: card?.apiUrl ?? '',
    s3Url: card?.s3Url ?? null,
    bulkAddress: card?.bulkAddress ?? '',
    capacityBytes: card?.capacityBytes ?? 0,
    partitions: layout.members.find((owner) => owner.hostId === hostId)?.partitions ?? 0,
    self: hostId === self,
    vitals: vitals ? vitalsView(vitals) : null,
    ...(maintenance?.hostId === hostId && { maintenance: { by: maintenance.by, atMs: maintenance.atMs } }),
    keepsReplica: retained.includes(hostId),
    removalCosts: removalCosts(facts, hostId),
  };
};
