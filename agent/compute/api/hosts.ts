/** A host as Nova's hypervisors, services and zones see it. */
import { createHash } from 'node:crypto';
import { ShoalError } from '../../../proto/error.ts';
import type { Zones } from '../../membership/availability-zones.ts';
import type { Member } from '../../membership/port.ts';
import type { Fleet } from '../place/fleet.ts';
import type { Context } from './context.ts';
import { longTimeText } from './server-view.ts';

export interface Host extends Member {
  readonly zone: string;
  readonly isUp: boolean;
  readonly isForcedDown: boolean;
  readonly status: 'enabled' | 'disabled';
  readonly disabledReason: string | null;
  readonly heardAt: string | null;
}

const hostOf = (member: Member, fleet: Fleet, zones: Zones): Host => {
  const { hostId, state, vitals } = member;
  const { isDisabled, disabledReason, isForcedDown = false } = fleet.services[hostId] ?? {};
  const isInMaintenance = fleet.maintenance?.hostId === hostId;
  return {
    ...member,
    zone: zones.ofHost(hostId) ?? '',
    isUp: (state === 'alive' || state === 'draining') && !isForcedDown,
    isForcedDown,
    status:
      isDisabled || isInMaintenance || vitals?.computeRefusal || state === 'draining'
        ? 'disabled'
        : 'enabled',
    disabledReason:
      disabledReason ?? (isInMaintenance ? 'In maintenance' : undefined) ?? vitals?.computeRefusal ?? null,
    heardAt: vitals ? longTimeText(vitals.atMs) : null,
  };
};

/** By name. */
export const hostsOf = async ({ members, fleet }: Context): Promise<Host[]> => {
  const current = await fleet.get();
  const zones = await fleet.zones(current);
  return members
    .list()
    .filter(({ card }) => card !== undefined)
    .map((member) => hostOf(member, current, zones))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
};

export const hostNamed = async (context: Context, name: string): Promise<Host> => {
  const host = (await hostsOf(context)).find((one) => one.name === name);
  if (!host) throw new ShoalError('NOT_FOUND', `Compute host ${name} could not be found.`);
  return host;
};

/** Nova numbers hypervisors and services, and from 2.53 gives them UUIDs. Both follow from the host's id. */
export const novaIdOf = ({ hostId }: Member, version: number): number | string => {
  const digest = createHash('sha256').update(hostId).digest();
  if (version < 53) return digest.readUInt32BE(0) & 0x7fffffff;
  return digest.toString('hex').replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5');
};

export const hostWithId = async (context: Context, id: string, version: number): Promise<Host> => {
  if (version >= 53 && !/^[0-9a-f-]{32,36}$/i.test(id))
    throw new ShoalError('BAD_REQUEST', `Invalid uuid ${id}`);
  const host = (await hostsOf(context)).find((one) => String(novaIdOf(one, version)) === id);
  if (!host) throw new ShoalError('NOT_FOUND', `Compute host with ID '${id}' could not be found.`);
  return host;
};
