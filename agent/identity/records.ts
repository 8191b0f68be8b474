/** The records of identity as they are stored. Fields that came later are optional: rows from before lack them. */
import type { MappingRule, OidcSettings } from '../../proto/rest/identity/federation.ts';
import type { AccessRule } from '../http/port.ts';

/** What Keystone keeps for a client and does not understand, e.g. a user's `email`. */
export type Extra = Readonly<Record<string, unknown>>;
/** Resource options, e.g. `immutable`, `lock_password`. */
export type Options = Readonly<Record<string, unknown>>;

export interface DomainRow {
  readonly id: string;
  readonly name: string;
  readonly description: string;
  readonly enabled: boolean;
  readonly tags?: readonly string[];
  readonly options?: Options;
  readonly extra: Extra;
}

export interface ProjectRow extends DomainRow {
  readonly domainId: string;
  /** The domain's id for a project at the top. */
  readonly parentId: string;
  readonly tags: readonly string[];
  /** Of a fork: the project whose grants it has copies of. */
  readonly membersOf?: string;
  /** Of a drill or a standby's test: the project whose data it has. See `copies.ts`. */
  readonly closedCopyOf?: string;
  /** When a copy was made. Absent before format 11. */
  readonly copiedAtMs?: number;
  /** A domain seen as a project; never stored. Its domain and parent are itself. */
  readonly isDomain?: true;
}

/** Where a user or group comes from. `id` is the domain's for a directory, and else the identity provider's. */
export interface LoginSourceRef {
  readonly type: 'ldap' | 'oidc';
  readonly id: string;
}

/** When a directory's filter has dropped a user, and digests of the server and the filter. */
export interface Filtered {
  readonly atMs: number;
  readonly server: string;
  readonly filter: string;
}

/** What a user or group from a directory keeps of its entry there. */
interface DirectoryEntry {
  /** The value of the id attribute, in base64. */
  readonly key: string;
  /** A digest of a user's memberships, as the last pass left them. */
  readonly groups?: string;
  /** Tells a user from a later one with the same id: see `UserEntry`. */
  readonly origin?: string;
  /** Of a user who was locked or deleted there, or a group that was deleted or lost a member: an entry that was last changed before this is a stale copy. */
  readonly endedAtMs?: number;
  readonly filtered?: Filtered;
  readonly isMissing?: true;
  /** It vanished with so many others that it is not believed to be gone. */
  readonly isDoubted?: true;
}

export interface UserRow {
  readonly id: string;
  readonly name: string;
  readonly domainId: string;
  readonly enabled: boolean;
  readonly defaultProjectId: string | null;
  /** Of a user from an identity provider: who vouches for it, and the protocol of its last login. */
  readonly federated?: { readonly issuer: string; readonly protocol: string };
  /** When its provider issued the newest token that took a group or role away. Older ones change neither. */
  readonly reducedAtMs?: number;
  /** argon2id, PHC text. null: nobody can log in with a password. */
  readonly password: string | null;
  /** When it was set, wall clock. Rules about its age do not hold for one that has none. */
  readonly passwordAtMs?: number;
  /** An admin chose it: it is good for changing it only. */
  readonly mustChangePassword?: boolean;
  /** Former ones, newest first, as many as the history rule asks for. */
  readonly formerPasswords: readonly string[];
  /** Raised to end all tokens issued before. */
  readonly generation: number;
  /** The TOTP credential with which the user turned one-time codes on. Absent: only an admin turns them off. */
  readonly ownSeedId?: string;
  /** Absent for a local user. */
  readonly source?: LoginSourceRef;
  readonly entry?: DirectoryEntry;
  /** An admin has disabled this user of a directory. */
  readonly disabledHere?: { readonly isEnabledThere: boolean };
  readonly options?: Options;
  readonly extra: Extra;
}

export interface GroupRow {
  readonly id: string;
  readonly name: string;
  readonly domainId: string;
  readonly description: string;
  /** Absent for a local group. */
  readonly source?: LoginSourceRef;
  readonly entry?: DirectoryEntry;
  readonly extra: Extra;
}

export interface RoleRow {
  readonly id: string;
  readonly name: string;
  readonly description: string | null;
  /** A role of one domain: it is in no token, only what it implies is. Absent: for all. */
  readonly domainId?: string;
  readonly options?: Options;
  readonly extra: Extra;
}

export type AccessRuleRow = AccessRule & { readonly id: string };

export interface ApplicationCredentialRow {
  readonly id: string;
  readonly name: string;
  readonly description: string | null;
  readonly userId: string;
  readonly projectId: string;
  /** Role ids. Those of them that the user still has are the token's. */
  readonly roleIds: readonly string[];
  /** See secret.ts. */
  readonly secret: string;
  /** null: never. */
  readonly expiresAtMs: number | null;
  /** May it make and delete credentials? */
  readonly unrestricted: boolean;
  readonly accessRules?: readonly AccessRuleRow[];
  /** Present: it is an OAuth access token of this consumer, and `secret` is that secret itself (see oauth.ts). */
  readonly consumerId?: string;
}

/** Roles on a project that one user lends to another. Nothing of it changes but `remainingUses`. */
export interface TrustRow {
  readonly id: string;
  /** Whose roles they are. */
  readonly trustorId: string;
  /** Who may use them. */
  readonly trusteeId: string;
  /** null, with no roles: it says that one trusts the other, and gives nothing. */
  readonly projectId: string | null;
  readonly roleIds: readonly string[];
  /** Does the trustee appear as the trustor? */
  readonly impersonation: boolean;
  /** null: never. */
  readonly expiresAtMs: number | null;
  /** Tokens that can still be made with it. null: any number. */
  readonly remainingUses: number | null;
  /** How many times in a row it may be lent on. */
  readonly redelegationCount: number;
  /** The trust that it was made with. */
  readonly parentId?: string;
}

/** What `/v3/credentials` keeps. Only the types `ec2` and `totp` have a meaning here. */
export interface CredentialRow {
  readonly id: string;
  readonly type: string;
  /** For `ec2` a JSON object with `access` and `secret`, for `totp` a base32 secret. */
  readonly blob: string;
  readonly userId: string;
  readonly projectId: string | null;
  readonly extra: Extra;
}

export interface ProtocolRow {
  readonly id: string;
  readonly mappingId: string;
}

/** A user that was disabled when its provider got another issuer or client. */
export interface ShutOut {
  readonly id: string;
  readonly issuer: string;
  readonly name: string;
  readonly email?: string;
}

/** An identity provider. */
export interface ProviderRow {
  readonly id: string;
  /** Its users, and the projects that its mappings name, are in this domain. */
  readonly domainId: string;
  readonly enabled: boolean;
  readonly description: string | null;
  readonly remoteIds: readonly string[];
  /** How long the groups and roles from a login last. 0 or null: the default. */
  readonly authorizationMinutes: number | null;
  readonly protocols: readonly ProtocolRow[];
  /** Without them nobody can log in. */
  readonly oidc?: OidcSettings;
  readonly shutOut?: readonly ShutOut[];
}

export interface MappingRow {
  readonly id: string;
  readonly rules: readonly MappingRule[];
}
