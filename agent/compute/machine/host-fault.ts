/** Which failures may be a host's own, and how errors name that host. */
import { asShoalError } from '../../../proto/error.ts';
import type { Members } from '../../membership/port.ts';
import type { Sickness } from '../../membership/self-check.ts';

interface Parts {
  readonly members: Pick<Members, 'self' | 'get'>;
}

/** The other codes are about the request, its resources, or the cluster. */
export const mayBeHostFault = (thrown: unknown): boolean =>
  ['INTERNAL', 'TIMEOUT', 'UNREACHABLE', 'DISK_FULL'].includes(asShoalError(thrown).code);

const nameOf = ({ members }: Parts): string => members.get(members.self)?.name ?? members.self;

/** Vitals carry it, and a fault may quote several. */
const causeCharsMax = 300;

export const refusalText = (parts: Parts, { action, why }: Omit<Sickness, 'ability'>): string =>
  `Host ${nameOf(parts)} cannot ${action}: ${why.slice(0, causeCharsMax)}`;

/** If the host has found what it lacks, that says more than `message`. */
export const onThisHost = (parts: Parts, message: string, refusal?: Sickness): string =>
  refusal ? refusalText(parts, refusal) : `${message} (on host ${nameOf(parts)})`;
