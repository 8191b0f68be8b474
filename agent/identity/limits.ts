/** Every bound of identity. */
import { hourMs, KiB, minuteMs, secondMs } from '../../proto/units.ts';

/** How old a cached record may be when nobody told that it changed. Gossip usually tells within 100 ms. */
export const freshMs = 5 * secondMs;

/** How old it may be while its owners do not answer: an outage of some rows shall not log everyone out at once. */
export const staleMs = minuteMs;

/** Records cached per kind: 10,000 users of some 500 bytes are 5 MB. */
export const cacheEntriesMax = 10_000;

/** What was put together of such copies is as it was for so long: at 1,000 requests a second of one client it is done for one in a hundred. */
export const standingMs = 100;
/** Callers within that time, 1 KB each. */
export const standingsKeptMax = 1_000;

/** Verified tokens remembered, so that a signature (some 100 µs) is checked once. About 1 KB each. */
export const tokensCachedMax = 10_000;

/** A token's text. Ours have some 250 characters; what is longer is not ours and is not even decoded. */
export const tokenCharsMax = 512;

/** How long an expired token may still be looked at with `allow_expired`: Keystone's 48 hours. */
export const expiredWindowMs = 48 * hourMs;

/** Rows per range call. */
export const pageRowsMax = 1000;
/** Rows of a list, which comes whole, as Keystone's; then it says `truncated` and where it goes on. As many users are 20 MB of text. */
export const listRowsMax = 50_000;

/**
 * Roles and groups of one user, or roles of one group: all are read with every token, 10,000 rows of some 80 bytes
 * in ten calls. Who needs more wants a group or an inherited role.
 */
export const holdingsMax = 10_000;

/** Registered limits: one register has all of them, and each is 300 bytes. */
export const registeredLimitsMax = 1000;

/** Rules "this role implies that one". All are in one copy on each host. */
export const inferencesMax = 1000;

/** Levels of domain and projects, Keystone's `max_project_tree_depth`: an inherited role is looked for on each. */
export const projectDepthMax = 5;

/** Application credentials, credentials and access rules of one user: 5 keys for each of 200 programs. */
export const credentialsMax = 1000;

/** Trusts that one user has given: Heat makes one for each stack. */
export const trustsMax = 10_000;
/** How many times in a row a trust may be lent on, Keystone's `max_redelegation_count`: each is looked at with each token. */
export const redelegationsMax = 3;

/** How long the groups and roles from a login through an identity provider last by default: 7 days. */
export const authorizationMinutesDefault = 7 * 24 * 60;
/** A login that would move their end by less does not write them again. */
export const renewalSlackMs = 10 * secondMs;
/** Groups and roles that a mapping gives in one login. Each costs a few reads. */
export const mappedMax = 1000;
/** Instructions of one compiled pattern in a mapping. */
export const mappingPatternStepsMax = 2000;
/** Protocols of one identity provider, which are all in its record. */
export const protocolsMax = 16;
/** Disabled users that a provider remembers across a change of its issuer. They are in its record too. */
export const shutOutMax = 1000;
/** Keystone's column. A mapping creates no project with a longer name. */
export const projectNameCharsMax = 64;
/** For each answer of an identity provider. */
export const providerWaitMs = 10 * secondMs;
/** How often each host reads a provider's discovery document and forgets its signing keys. */
export const providerCheckMs = minuteMs;
/** How far a provider's clock may be off. */
export const providerClockToleranceSeconds = 60;
/** A dashboard's user has this long to log in at the provider. */
export const loginSeconds = 900;

/** OAuth request tokens that wait for a user's yes: whoever has a consumer's secret could make any number. */
export const oauthRequestsMax = 1000;

/** How far a signed request's own time may be off, Keystone's `auth_ttl`; AWS has the same 15 minutes. */
export const signatureAgeMs = 15 * minuteMs;

/** Steps of 30 s before and after now in which a one-time code holds: clocks of phones differ, people type. */
export const totpStepsAround = 1;

/** The expression of a password rule. Only cloud admins write one, so its running time is theirs to choose. */
export const passwordPatternCharsMax = 512;

/** Password text. Keystone's `max_password_length`. */
export const passwordCharsMax = 4096;

/**
 * argon2id, OWASP's first choice for servers (19 MiB, 2 passes): some 20-40 ms of one core. Stored hashes carry
 * their own cost, so these may rise later.
 */
export const passwordCost = { memoryCost: 19 * KiB, timeCost: 2, parallelism: 1 } as const;

/** Hashes at once: node's four threads also serve the disk, so half of them. 2 x 19 MiB. */
export const hashesMax = 2;
/** Hashes that one project or address may have waiting, some 3 s; more are answered 429. */
export const hashQueueMax = 128;
/** Logins from one address that wait for their check, some 10 s. */
export const loginsWaitingMax = 512;

/** Default of the setting. A person mistypes a few times, a script with an old password once for each run. */
export const guessesPerMinuteDefault = 30;
/** How many times that bound holds for one address over all users, and for one user over all addresses. */
export const guessSpread = 10;
/** Counters of failures, and pairs of user and address that have logged in: 200 bytes each. Hashing allows some 12,000 new counters a minute. */
export const guessKeysMax = 50_000;

/** Rounds of compare-and-set on one name or record before the caller is told to try again. */
export const changeTriesMax = 8;

/** How long the creator of a name that stands claimed without a record is waited for before it counts as dead. */
export const claimPatienceMs = secondMs;

/**
 * Refused logins that one host journals in a minute: who guesses passwords shall be seen, but a stranger shall not
 * fill the disks. 60 of some 200 bytes are 17 MB a day.
 */
export const refusalsPerMinuteMax = 60;

/** Parallel reads behind one list. */
export const readsMax = 16;

/** A header of OAuth 1.0a has some 400. It is searched from each of its letters on, so its square is what counts. */
export const oauthCharsMax = 4_096;

/** How long a visitor waits to learn whether a project still exists. After that, the last known answer counts. */
export const standingWaitMs = secondMs;

/** Keystone's bound on the name of a user or group. Longer text from a directory is cut. */
export const nameCharsMax = 255;
/** From the end of one pass over a directory to the next. */
export const ldapPeriodMs = minuteMs;
/** How often a host looks whether a pass is due: one range read. */
export const ldapLookMs = 10 * secondMs;
/** A pass stops after this long, and the next goes on with a new answer. Its read gets most of that time. */
export const [ldapPassMs, ldapReadMs] = [2 * minuteMs, 90 * secondMs];
/** Another host takes over after this long. With the period and a read, a leaver stays within five minutes. */
export const ldapTurnMs = ldapPassMs + 10 * secondMs;
/** For a server to connect and bind, and to answer a login. */
export const ldapAnswerMs = 5 * secondMs;
/** For the bind with a user's password, which may wait for a second factor. Duo asks its clients for 60 s. */
export const ldapConfirmMs = 65 * secondMs;
/** Such binds at once from one address, which may be a whole office's. */
export const slowChecksMax = 32;
/** For a server that stops in the middle of a read. A pass outlasts four of them. */
export const ldapSilentMs = 25 * secondMs;
/** A failure that took this long is worth avoiding: for a login, and for a pass. */
export const [ldapSlowLoginMs, ldapSlowPassMs] = [secondMs, 20 * secondMs];
/** A server that failed so slowly is asked last for this long. A host remembers that many. */
export const [ldapShunMs, ldapServersKnownMax] = [5 * minuteMs, 1000];
/** At once on one host: passes, records that a pass writes, and searches for logins. */
export const [ldapPassesMax, ldapWritesMax, ldapLoginsMax] = [4, 32, 16];
/** This many users or groups may always vanish at once, so that a small team can lose two people. */
export const ldapMissingAlwaysMax = 5;
/** Of the users and of the groups that a list lacks, this many are searched for one by one. */
export const ldapRechecksMax = 20;
/** Each user's memberships are read once in this many passes, for what a restore or a stalled host has left wrong. */
export const ldapAuditPasses = 60;

/** How often a host compares leavers with the keys of their projects, and how often it looks for leavers while there are none. */
export const [departureLookMs, departureIdleMs] = [15 * secondMs, minuteMs];
/** A leaver is noted before the roles go, which has happened after this long. */
export const departureSettleMs = ldapPassMs + departureLookMs;
/** Of people or keys in one finding. */
export const namesShownMax = 10;
/** Keeps an event below the journal's bound, with names of the greatest length. */
export const rolesPerEventMax = 16;
/** Of a group's members in one event. With `rolesPerEventMax` roles, it stays below the journal's bound. */
export const memberBytesPerEventMax = 4 * KiB;
/** Events for one change of a group's roles, a fifth of the journal's queue. 50,000 members with ordinary names need 700 for each 16 roles. */
export const groupEventsMax = 2_000;
/** The members of a larger group are found in the list of its domain's users, and not read one by one. */
export const membersReadSinglyMax = 500;
/** How often one host looks for groups and roles from a provider that have expired. */
export const expiryLookMs = 45 * secondMs;
