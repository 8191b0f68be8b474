/** The part of the view that only a real disk process needs. */
import type { LinkDetails } from '../link/view.ts';

export interface Details {
  /** The cluster's, in base64url. */
  readonly secret: string;
  readonly isEncrypted: boolean;
  /** The chunk store has free space, so images may be cached. */
  readonly hasRoom: boolean;
  /** False while the host may still go back to a release that knows nothing of disk processes. */
  readonly outlivesAgent: boolean;
  /** Every host can read block maps with patches. */
  readonly mayPatch: boolean;
  readonly links: LinkDetails;
}
