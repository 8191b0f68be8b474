/**
 * Identity v3, put together. Opening reads no row, so it works before the cluster has a quorum.
 *
 *     http routes -> use cases -> directory (registers, grants, copies) -> tables
 *                        \-> tokens signed by this host's key
 */

import type { CheckResult } from '../../proto/finding.ts';
import { hourMs } from '../../proto/units.ts';
import { mapLimit } from '../base/map-limit.ts';
import type { ProjectResources } from '../flow/project-resources.ts';
import { frame } from '../http/frame.ts';
import type { Authenticate, ErrorShape, Http, Principal } from '../http/port.ts';
import { keystoneShape } from '../http/shape.ts';
import type { Journal } from '../journal/port.ts';
import type { DutyMembers } from '../membership/duty.ts';
import { type Formats, fixedFormats } from '../membership/formats.ts';
import type { openFetch } from '../outbound/as-fetch.ts';
import type { openLdap } from '../outbound/ldap.ts';
import type { Gossip } from '../peer/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { startReconciler } from '../runtime/reconciler.ts';
import type { Tables } from '../table/port.ts';
import { type AdminAccess, adminTokens, type IssueAdminToken, openAdminAccess } from './admin-access.ts';
import { checkAdminLimit } from './admin-limit.ts';
import { serveApplicationCredential } from './api/application-credential.ts';
import { serveAuth } from './api/auth.ts';
import { serveCatalog } from './api/catalog.ts';
import { serveCredential } from './api/credential.ts';
import { serveDiscovery } from './api/discovery.ts';
import { serveDomain } from './api/domain.ts';
import { serveDomainConfig } from './api/domain-config.ts';
import { serveEc2 } from './api/ec2.ts';
import { serveEndpointFilter } from './api/endpoint-filter.ts';
import { serveFederatedLogin } from './api/federated-login.ts';
import { serveGrant } from './api/grant.ts';
import { serveGroup } from './api/group.ts';
import { serveIdentityProvider } from './api/identity-provider.ts';
import { serveInference } from './api/inference.ts';
import { serveLimit } from './api/limit.ts';
import { serveMapping } from './api/mapping.ts';
import { serveOauth } from './api/oauth.ts';
import { servePolicy } from './api/policy.ts';
import { serveProject } from './api/project.ts';
import { serveProviderTrial } from './api/provider-trial.ts';
import { serveRegisteredLimit } from './api/registered-limit.ts';
import { serveRole } from './api/role.ts';
import { serveTag } from './api/tag.ts';
import { serveTotp } from './api/totp.ts';
import { serveTrust } from './api/trust.ts';
import { serveUser } from './api/user.ts';
import { openAuthenticator } from './authenticate.ts';
import { type Bootstrap, openBootstrap } from './bootstrap.ts';
import { openCatalog, type ServiceType } from './catalog.ts';
import { openCatalogStore } from './catalog-store.ts';
import type { IdentityContext } from './context.ts';
import { originalOf } from './copies.ts';
import { type DeletedProjects, openDeletedProjects } from './deleted-projects.ts';
import { type Departures, openDepartures } from './departures.ts';
import { everywhere, openDirectory } from './directory.ts';
import { type Ec2, openEc2 } from './ec2.ts';
import { expecting } from './error.ts';
import { type Expiries, openExpiries } from './federation/expiries.ts';
import { openProviderLinks, type ProviderLinks } from './federation/provider-links.ts';
import { guarded } from './guard.ts';
import { openGuesses } from './guesses.ts';
import { openIdentify } from './identify.ts';
import { openIssue, openLoginRecord } from './issue.ts';
import { type Directories, openDirectories } from './ldap/open-directories.ts';
import { type ForgetLeavers, forgetLeavers } from './leavers.ts';
import { expiryLookMs, guessesPerMinuteDefault, providerCheckMs, readsMax } from './limits.ts';
import { openLockout } from './lockout.ts';
import { openLogin } from './login.ts';
import { openOauth } from './oauth.ts';
import { type OwnProjects, openOwnProjects } from './own-projects.ts';
import type { Passwords } from './password.ts';
import { openPasswordCheck } from './password-check.ts';
import { identityResources } from './project-resources.ts';
import { openProjectStanding, type StandingOf } from './project-standing.ts';
import { openProjectRevival, type ProjectRevival } from './revive-project.ts';
import { openSignIn, type SignIn } from './sign-in.ts';
import type { Signer } from './token.ts';
import type { UnifiedLimits } from './unified-limits.ts';

/** All but `region` and `services` are read at each use, so they may change while the agent runs. */
export interface IdentitySettings {
  /** The one region of this cloud. Default `RegionOne`. */
  readonly region?: string;
  /** What the catalog lists. */
  readonly services: readonly ServiceType[];
  /** Where it sends a client that has come to `origin`. Default: there. */
  readonly catalogOrigin?: (origin: string) => string;
  /** Life of a token from a password. Default an hour, as Keystone's. */
  readonly tokenSeconds?: number;
  /** May a token with a scope be used to get one with another? Default yes, as Keystone's `allow_rescope_scoped_token`. */
  readonly allowRescope?: boolean;
  /** Wrong passwords in a row that lock an account. Default 0: never. A domain's config goes before these three. */
  readonly lockoutFailures?: number;
  /** For how long. 0: until an admin sets a new password. Default 1800, as Keystone's. */
  readonly lockoutSeconds?: number;
  /** Wrong passwords a minute for one user from one address: see `guesses.ts`. */
  readonly guessesPerMinute?: number;
  /** A new password must differ from this many former ones, the present included. Default 0: no such rule. */
  readonly passwordHistory?: number;
  /** Cloud-wide roles count only on the system and on the project `admin`. Default no. */
  readonly limitAdmin?: boolean;
}

export interface Identity {
  readonly authenticate: Authenticate;
  /** The same for work that outlasts its request: the token may have expired since. */
  readonly reauthenticate: Authenticate;
  readonly bootstrap: Bootstrap['run'];
  readonly adminAccess: AdminAccess;
  readonly issueAdminToken: IssueAdminToken;
  /** Throws CONFLICT if `limitAdmin` would lock this caller, or every admin, out. */
  checkAdminLimit(caller: Principal): Promise<void>;
  /** The domain of a project; undefined: there is no such project. Seconds old at most. */
  domainOf(project: string): Promise<string | undefined>;
  /** Of a copy: the project whose entitlements it has. */
  originalOf(project: string): Promise<string | undefined>;
  readonly forgetLeavers: ForgetLeavers;
  readonly standingOf: StandingOf;
  readonly imageLimitsOf: UnifiedLimits['imageLimitsOf'];
  /** Of all domains. */
  listProjects(): Promise<readonly { readonly id: string; readonly name: string }[]>;
  readonly deletedProjects: DeletedProjects;
  readonly revival: ProjectRevival;
  readonly ownProjects: OwnProjects;
  readonly projectResources: ProjectResources;
  /** For Swift's door. */
  readonly signIn: SignIn;
  /** For the S3 door: the secret of an access key and who calls with it. */
  readonly ec2Secret: Ec2['secretOf'];
  readonly directories: Pick<Directories, 'reconcile'>;
  readonly departures: Pick<Departures, 'review' | 'watch'>;
  readonly expiries: Pick<Expiries, 'review'>;
  readonly providers: Pick<ProviderLinks, 'refresh'>;
  /** About login sources and leavers, from memory. */
  findings(): CheckResult[];
  /** Copies directories, and sweeps what expired, until the signal aborts. Never throws. */
  tend(signal: AbortSignal): void;
}

/** Keystone answers 400 where others answer 415. */
const shape: ErrorShape = (error, request) =>
  keystoneShape(
    error.code === 'UNSUPPORTED_MEDIA' ? expecting('application/json', 'Content-Type header') : error,
    request,
  );

export const openIdentity = async (
  {
    runtime,
    tables: allTables,
    gossip,
    signer,
    journal,
    http,
    passwords,
    formats = fixedFormats(),
    members,
    connectLdap,
    fetchFor,
  }: {
    readonly runtime: Runtime;
    readonly tables: Tables;
    readonly gossip: Gossip;
    readonly signer: Signer;
    readonly journal: Journal;
    readonly http: Http;
    readonly passwords: Passwords;
    readonly formats?: Formats;
    readonly members?: DutyMembers;
    readonly connectLdap?: typeof openLdap;
    readonly fetchFor?: typeof openFetch;
  },
  settings: IdentitySettings,
): Promise<Identity> => {
  // A request reads many identity records, so one partition without a quorum would fail most requests.
  const tables: Tables = {
    rows: (schema) => allTables.rows({ wide: true, ...schema }),
    registers: (schema) => allTables.registers({ wide: true, ...schema }),
  };
  const directory = openDirectory({ runtime, tables, gossip });
  const listProjects: Identity['listProjects'] = async () => {
    const domains = await directory.domains.list(everywhere);
    return (await mapLimit(domains, readsMax, ({ id }) => directory.projects.list(id))).flat();
  };
  const isAdminLimited = (): boolean => settings.limitAdmin ?? false;
  const shared = { runtime, tables: allTables, directory, formats };
  const departures = openDepartures({ ...shared, listProjects, isAdminLimited });
  const expiries = openExpiries({ ...shared, departures, journal, members });
  const directories = openDirectories({ ...shared, departures, journal, members, connect: connectLdap });
  const lockout = openLockout({ tables, clock: runtime.clock });
  const guess = openGuesses(runtime.clock, () => settings.guessesPerMinute ?? guessesPerMinuteDefault);
  const passwordCheck = openPasswordCheck(
    { clock: runtime.clock, directory, directories, passwords, lockout, guess },
    () => ({
      lockout_failure_attempts: settings.lockoutFailures ?? 0,
      lockout_duration: settings.lockoutSeconds ?? 1800,
      unique_last_password_count: settings.passwordHistory ?? 0,
    }),
  );
  const authenticator = openAuthenticator({ runtime, directory, signer, isAdminLimited });
  const oauth = openOauth({ runtime, directory, tables });
  const identify = openIdentify({
    ...{ clock: runtime.clock, directory, passwords, passwordCheck },
    ...{ authenticator, oauth, guess },
  });
  const login = openLogin({ runtime, directory, identify, authenticator, signer }, () => ({
    tokenSeconds: settings.tokenSeconds ?? 3600,
    allowRescope: settings.allowRescope ?? true,
  }));
  const recordLogin = openLoginRecord(journal, runtime.clock);
  const issue = openIssue(login, recordLogin);
  const providers = openProviderLinks(directory, formats, fetchFor);
  const ec2 = openEc2({ runtime, directory, authenticator, login });
  const store = openCatalogStore({ runtime, tables, directory });
  const catalog = openCatalog(
    { store },
    {
      region: settings.region ?? 'RegionOne',
      services: settings.services,
      catalogOrigin: settings.catalogOrigin,
    },
  );
  const bootstrap = openBootstrap({ tables, directory, passwords });
  const context: IdentityContext = {
    runtime,
    http: guarded(frame(http, journal), directory),
    directory,
    directories,
    departures,
    expiries,
    formats,
    providers,
    deletedProjects: openDeletedProjects(runtime.clock, allTables, directory),
    passwords,
    passwordCheck,
    lockout,
    authenticator,
    login,
    issue,
    catalog,
    store,
    isAdminLimited,
  };
  http.shapeErrors('identity', shape);
  http.setAuthenticate(authenticator.authenticate);
  for (const serve of [
    serveDiscovery,
    serveAuth,
    serveDomain,
    serveDomainConfig,
    serveProject,
    serveTag,
    serveUser,
    serveGroup,
    serveRole,
    serveInference,
    serveGrant,
    serveCredential,
    serveTrust,
    serveCatalog,
    serveEndpointFilter,
    servePolicy,
    serveRegisteredLimit,
    serveLimit,
    serveProviderTrial,
  ])
    serve(context);
  serveApplicationCredential(context);
  serveEc2(context, ec2);
  serveTotp(context, guess);
  serveOauth(context, oauth);
  serveMapping(context, formats);
  serveIdentityProvider(context, formats);
  serveFederatedLogin(context, formats, recordLogin);

  return {
    authenticate: authenticator.authenticate,
    reauthenticate: async (token) => (await authenticator.inspect(token, Infinity)).principal,
    bootstrap: bootstrap.run,
    adminAccess: openAdminAccess(context),
    issueAdminToken: adminTokens(context),
    checkAdminLimit: (caller) => checkAdminLimit(context, caller),
    standingOf: openProjectStanding(runtime, directory),
    imageLimitsOf: store.unified.imageLimitsOf,
    listProjects,
    revival: openProjectRevival(directory, context.deletedProjects, listProjects),
    ownProjects: openOwnProjects(context),
    deletedProjects: context.deletedProjects,
    projectResources: identityResources(store),
    signIn: openSignIn(issue),
    ec2Secret: ec2.secretOf,
    originalOf: async (project) => originalOf(await directory.recent.project.get(project)),
    forgetLeavers: (own, saved) => forgetLeavers(directory, own, saved),
    domainOf: async (project) => (await directory.recent.project.get(project))?.domainId,
    directories,
    departures,
    expiries,
    providers,
    findings: () => [...directories.findings(), ...departures.findings(), ...providers.findings()],
    tend(signal) {
      directories.start(signal);
      const probes = startReconciler(
        { runtime, reconcile: providers.refresh },
        { name: 'identity providers', periodMs: providerCheckMs, firstAfterMs: providerCheckMs },
      );
      signal.addEventListener('abort', probes.stop);
      const ends = startReconciler(
        { runtime, reconcile: expiries.review },
        { name: 'expiries', periodMs: expiryLookMs, firstAfterMs: expiryLookMs, backoffPeriodsMax: 1 },
      );
      signal.addEventListener('abort', ends.stop);
      // All hosts sweep; chance keeps them from doing it in the same minute.
      const waitMs = (): number => hourMs * (0.5 + runtime.chance.random());
      const sweeps = startReconciler(
        { runtime, reconcile: () => directory.revocations.sweep().then(waitMs) },
        { name: 'identity', periodMs: hourMs, firstAfterMs: waitMs(), backoffPeriodsMax: 1 },
      );
      signal.addEventListener('abort', sweeps.stop);
    },
  };
};
