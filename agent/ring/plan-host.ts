/** What the plan for the next layout knows of one host. */
import type { HostId } from '../../proto/ids.ts';

export interface PlanHost {
  readonly hostId: HostId;
  /** Also true of a member whose admission has not reached this host yet. */
  readonly isRostered: boolean;
  /** Its time on the roster has run out: it leaves as one that is drained, for it is needed until then. */
  readonly isOver?: boolean;
  /** It keeps its place however long it is down. */
  readonly isInMaintenance?: boolean;
  /** Without a break, as this host has seen it; 0 when it is not so. */
  readonly aliveForMs: number;
  readonly deadForMs: number;
  /** How long this host has known it to be on the roster without hearing from it; absent once its card has come. */
  readonly silentForMs?: number;
  /** The share of its chunk directories that is in use, 0 to 1; absent until it has reported that. */
  readonly fill?: number;
  /** Absent until its card has come. */
  readonly offer?: { readonly name: string; readonly zone: string; readonly capacityBytes: number };
}
