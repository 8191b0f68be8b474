/** The hosts that vote on the next change of the roster, or of the layout. */
import type { HostId } from '../../proto/ids.ts';

export interface Voters {
  readonly hosts: readonly HostId[];
  /** The votes that a change needs. */
  readonly quorum: number;
}

/** Any two majorities share a voter. */
export const majorityOf = (hosts: readonly HostId[]): Voters => ({
  hosts,
  quorum: Math.floor(hosts.length / 2) + 1,
});
