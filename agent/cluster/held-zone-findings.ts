/** The zones that are down and stay in the layout until an operator decides (agent/ring/held-zones.ts). */
import { type Finding, finding } from '../../proto/finding.ts';
import type { HostId } from '../../proto/ids.ts';
import type { LayoutDescription } from '../ring/layout-report.ts';
import { shortList } from './wording.ts';

const harms = { doubles: 'double the data on', fills: 'fill' } as const;

export const heldZoneFindings = (
  { heldZones = [] }: Pick<LayoutDescription, 'heldZones'>,
  nameOf: (hostId: HostId) => string,
): Finding[] => {
  const list = (ids: readonly string[]): string => shortList(ids.map((id) => nameOf(id as HostId)).sort());
  return heldZones.map(({ zone, hostIds, reason, survivorIds }) =>
    finding(
      'ZONE_HELD',
      `Zone ${zone} is down, and its replicas are not being replaced, because that would ${harms[reason]} ${list(survivorIds)}. ` +
        `Start ${list(hostIds)}, or give up each lost host with "shoal host remove NAME"`,
      { type: 'layout', name: zone },
    ),
  );
};
