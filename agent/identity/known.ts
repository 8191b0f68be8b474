/** The result of authentication: who the caller is and how they proved it. */

import type { Delegation } from './delegation.ts';
import type { ApplicationCredentialRow, UserRow } from './records.ts';
import type { TokenPayload } from './token.ts';

export interface Known {
  readonly user: UserRow;
  readonly methods: readonly string[];
  /** The token that was shown. */
  readonly from?: TokenPayload;
  readonly application?: ApplicationCredentialRow;
  /** The user is its trustee. */
  readonly delegation?: Delegation;
}
