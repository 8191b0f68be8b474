/** What the cluster loses when a host is removed, in sentences for operators. Pure. */
import type { HostId } from '../../proto/ids.ts';
import type { Members } from '../membership/port.ts';
import type { LayoutDescription } from '../ring/layout-report.ts';
import { quorumOf } from '../ring/owner-index.ts';
import { parsePlace } from '../ring/zone.ts';
import type { CodeInUse } from './loss/quorums.ts';
import { nameList, plural } from './wording.ts';

export interface CostFacts {
  readonly members: Pick<Members, 'get'>;
  readonly layout: LayoutDescription;
  readonly codes: readonly CodeInUse[];
}

/** How many hosts can fail before a stripe that is spread over so many cannot be read. */
export const failuresTolerated = ({ data, parity }: CodeInUse, hosts: number): number => {
  const fragments = data + parity;
  let failures = 0;
  for (let lost = 0; failures < hosts; failures++) {
    lost += Math.ceil((fragments - failures) / hosts);
    if (lost > parity) break;
  }
  return failures;
};

const toleranceText = (failures: number): string =>
  `tolerates ${failures === 0 ? 'no host failure' : plural(failures, 'host failure')}`;

/** Other hosts that are draining are taken to be removed too. Empty if the rest can hold the data as well as now. */
export const removalCosts = ({ members, layout, codes }: CostFacts, hostId: HostId): string[] => {
  const before = layout.members.filter((owner) => owner.capacityBytes > 0 && members.get(owner.hostId));
  if (!before.some((member) => member.hostId === hostId)) return [];
  const going = before.filter(
    (member) => member.hostId === hostId || members.get(member.hostId)?.state === 'draining',
  );
  const after = before.filter((member) => !going.includes(member));
  const removing = `Removing ${nameList(going.map((member) => members.get(member.hostId)?.name ?? member.hostId))}`;
  if (after.length === 0) {
    const isHandingOver = layout.progress.some(
      (host) => members.get(host.hostId) && !layout.members.some((owner) => owner.hostId === host.hostId),
    );
    return [
      `${removing} would leave no host to hold the data${isHandingOver ? ', except those that are leaving' : ''}`,
    ];
  }

  const replicas = Math.min(layout.replicas, after.length);
  const zonesUsed = (hosts: typeof before): number =>
    Math.min(replicas, new Set(hosts.map(({ zone }) => parsePlace(zone).zone)).size);
  return [
    replicas < layout.replicas &&
      `${removing} leaves ${plural(replicas, 'replica')} instead of ${layout.replicas}, which ${toleranceText(replicas - quorumOf(replicas))}`,
    zonesUsed(after) < zonesUsed(before) &&
      `${removing} leaves the replicas in ${plural(zonesUsed(after), 'zone')} instead of ${zonesUsed(before)}, so the loss of one zone can cost the quorum`,
    ...codes.map(
      (code) =>
        after.length < code.data + code.parity &&
        `${removing} leaves ${plural(after.length, 'host')} for erasure code ${code.name}, which needs ${code.data + code.parity} and then ${toleranceText(failuresTolerated(code, after.length))}`,
    ),
  ].filter((cost) => cost !== false);
};
