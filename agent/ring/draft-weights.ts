/** The weights of a planned version: the same for the host that proposes it and for an operator who looks ahead. */
import type { Layout } from '../../proto/message/layout.ts';
import type { Assignment } from './assign.ts';
import { type Balanced, balance } from './balance.ts';
import { replicasFor } from './layout.ts';
import type { LayoutDraft } from './layout-plan.ts';

/** `previous` is the assignment of `newest`. */
export const weighDraft = (newest: Layout, draft: LayoutDraft, previous: Assignment | undefined): Balanced =>
  draft.keepsWeights && previous
    ? { members: newest.members, assignment: previous }
    : balance(draft.members, replicasFor(draft.members, draft.replicasWanted), {
        ...draft.partitioning,
        before: newest.members,
        previous,
      });
