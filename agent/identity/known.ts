/** The result of authentication: who the caller is and how they proved it. */

import type { Delegation } from './delegation.ts';
import type { OauthRequest } from './oauth-signature.ts';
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

/** The request that asks for a token. */
export interface LoginRequest extends OauthRequest {
  readonly remoteAddress: string;
}
