/** What the use cases of the object service share, and how they open what a caller may use. */

import { hasCode, ShoalError } from '../../proto/error.ts';
import type { Code } from '../../proto/policy.ts';
import type { Reserve } from '../flow/reservations.ts';
import { isSuspended, type StandingOf } from '../identity/project-standing.ts';
import type { SignIn } from '../identity/sign-in.ts';
import type { Journal } from '../journal/port.ts';
import type { Formats } from '../membership/formats.ts';
import type { Members } from '../membership/port.ts';
import type { Runtime } from '../runtime/ports.ts';
import { checkAccess, isOwner, isStranger, refusalOf, type Target, type Use } from './access/access.ts';
import { type Caller, defaultDomain } from './access/access-list.ts';
import { accountLevel, withoutPublic } from './access/account-list.ts';
import { judgeObject } from './access/judged-object.ts';
import type { Rates } from './access/rates.ts';
import { decidePolicy, statementsOf } from './bucket-policy/decide.ts';
import type { Statement } from './bucket-policy/document.ts';
import { type Facts, factsOf, tagFactPrefix } from './bucket-policy/facts.ts';
import { isPublic } from './bucket-policy/public-policy.ts';
import { type Containers, noContainer } from './container/containers.ts';
import type { Delivery } from './events/deliver.ts';
import type { KeptListings } from './listing/kept-listings.ts';
import type { AccountList } from './model/account-levels.ts';
import type { Asker } from './model/asker.ts';
import type { Multiparts } from './multiparts.ts';
import type { ObjectPath } from './name.ts';
import type { ObjectRows } from './objects.ts';
import type { Place } from './place.ts';
import { accountKey, type ContainerRow, type Records } from './records.ts';
import type { Seals } from './seal.ts';

export interface Context {
  readonly runtime: Runtime;
  readonly records: Records;
  readonly formats: Pick<Formats, 'has'>;
  readonly containers: Containers;
  readonly objects: ObjectRows;
  readonly keptListings: KeptListings;
  readonly multiparts: Multiparts;
  readonly journal: Journal;
  readonly seals: Seals;
  readonly rates: Rates;
  readonly reserve: Reserve;
  readonly members: Pick<Members, 'list'>;
  readonly delivery: Delivery;
  /** Those that there are hosts for now. */
  codes(): readonly Code[];
  /** The domain of a project. */
  domainOf(project: string): Promise<string | undefined>;
  readonly standingOf: StandingOf;
  readonly signIn: SignIn;
}

/** What a policy calls it when only the use is known. */
const actionOf: Readonly<Record<Use, string>> = {
  readAccount: 's3:ListAllMyBuckets',
  writeAccount: 's3:PutAccount',
  readContainer: 's3:ListBucket',
  writeContainer: 's3:PutBucketAcl',
  readObject: 's3:GetObject',
  writeObject: 's3:PutObject',
};

const deletionOf: Readonly<Partial<Record<Use, string>>> = {
  writeContainer: 's3:DeleteBucket',
  writeObject: 's3:DeleteObject',
};

const actionFor = (use: Use, { action, deletes }: Caller): string =>
  action ?? (deletes ? deletionOf[use] : undefined) ?? actionOf[use];

/** An owner can always put a policy right that locks everybody out. */
const repairs: readonly string[] = ['s3:GetBucketPolicy', 's3:PutBucketPolicy', 's3:DeleteBucketPolicy'];

/** Some policies ask what tags an object has: only then it is looked up. */
const tagFacts = async (
  { objects }: Pick<Context, 'objects'>,
  { project, container, object, versionId }: Target,
  caller: Caller,
  row: ContainerRow,
): Promise<Facts> => {
  if (object === undefined || object === '') return new Map();
  const place = placeOf({ project, container, object }, row);
  const found = await judgeObject(caller, place, versionId, objects.get).catch((cause: unknown) => {
    if (hasCode(cause, 'NOT_FOUND')) return undefined;
    throw cause;
  });
  return new Map(
    Object.entries(found?.tags ?? {}).map(([name, value]) => [
      `${tagFactPrefix}${name.toLowerCase()}`,
      [value],
    ]),
  );
};

/** `policy`: whose conditions ask. */
const factsFor = async (
  context: Pick<Context, 'objects' | 'runtime'>,
  target: Target,
  caller: Caller,
  row: ContainerRow | undefined,
  policy: readonly Statement[],
): Promise<Facts> => {
  const { project } = target;
  const nowMs = context.runtime.clock.wallMs();
  const facts = new Map(
    caller.facts?.(project, nowMs) ??
      factsOf({ principal: caller.principal, project, headers: {}, input: () => undefined, nowMs }),
  );
  if (target.versionId !== undefined) facts.set('s3:versionid', [target.versionId]);
  const asksTags = policy.some(({ conditions }) =>
    conditions.some(({ key }) => key.startsWith(tagFactPrefix)),
  );
  return row && asksTags ? new Map([...facts, ...(await tagFacts(context, target, caller, row))]) : facts;
};

const denied = (by: string): ShoalError =>
  new ShoalError('FORBIDDEN', `Access was denied by the policy of ${by}.`, { details: { isDenied: true } });

/** Throws FORBIDDEN, with `isDenied`, where a temporary key was made for less. */
const checkLimits = async (
  context: Pick<Context, 'objects' | 'runtime'>,
  use: Use,
  target: Target,
  caller: Caller,
  row: ContainerRow | undefined,
): Promise<void> => {
  const { principal, limits } = caller;
  if (!limits) return;
  const verdict = decidePolicy(limits, {
    principal,
    action: actionFor(use, caller),
    bucket: target.container,
    key: target.object ?? '',
    facts: await factsFor(context, target, caller, row, limits),
  });
  if (verdict !== 'allow') throw denied('the key');
};

/** Throws FORBIDDEN, with `isDenied`, where the bucket's policy says no; true where it says yes. */
const policyAllows = async (
  context: Pick<Context, 'objects' | 'runtime'>,
  action: string,
  target: Target,
  caller: Caller,
  row: ContainerRow | undefined,
): Promise<boolean> => {
  const { policy, publicAccess } = row?.bucket ?? {};
  if (row === undefined || policy === undefined) return false;
  const { principal } = caller;
  const owns = isOwner(principal, target.project);
  if (owns && repairs.includes(action)) return true;
  const statements = statementsOf(policy, target.container);
  const verdict = decidePolicy(statements, {
    principal,
    action,
    bucket: target.container,
    key: target.object ?? '',
    facts: await factsFor(context, target, caller, row, statements),
  });
  if (verdict === 'deny') throw denied('the bucket');
  const isClosed = publicAccess?.restrictPolicy === true && isPublic(statements);
  return verdict === 'allow' && (!isClosed || !isStranger(principal, target.project));
};

/** For a request that is authorized as one action and also does `action`. Throws FORBIDDEN if the bucket's policy denies that. */
export const checkNotDenied = async (
  context: Pick<Context, 'objects' | 'runtime'>,
  action: string,
  target: Target,
  caller: Caller,
  row: ContainerRow | undefined,
): Promise<void> => {
  await policyAllows(context, action, target, caller, row);
};

/** Only a policy, the key's or the bucket's, can refuse an owner, or tell one object of a container from another. */
export const isUnderPolicy = (caller: Caller, row: ContainerRow | undefined): boolean =>
  caller.limits !== undefined || row?.bucket?.policy !== undefined;

/**
 * A list of names is read as those of the default domain: in an account of another one it would let in namesakes whom its
 * owner never meant, so there ids alone count. As in Swift.
 */
export const takesIdsOnly = async (
  { domainOf }: Pick<Context, 'domainOf'>,
  project: string,
): Promise<boolean> => (await domainOf(project)) !== defaultDomain;

/**
 * Is the account the caller's to run: as its owner, or because its own list gives it whole? Only then lists and keys, which
 * let others in, are shown, and set.
 */
export const isTrusted = async (
  context: Pick<Context, 'records' | 'domainOf'>,
  project: string,
  { principal }: Pick<Caller, 'principal'>,
): Promise<boolean> => {
  if (!principal || isOwner(principal, project)) return principal !== undefined;
  const row = await context.records.accounts.get(project, accountKey);
  if (!row?.accessList) return false;
  return accountLevel(row.accessList, principal, project, await takesIdsOnly(context, project)) === 'admin';
};

type Authority = Pick<Context, 'records' | 'runtime' | 'containers' | 'objects' | 'domainOf' | 'standingOf'>;

/** The account's list as it counts for the target: a bucket may ignore its public entries. */
const accountListFor = async (
  { records, containers }: Authority,
  { project, container }: Target,
  row: ContainerRow | undefined,
): Promise<AccountList | undefined> => {
  const list = (await records.accounts.get(project, accountKey))?.accessList;
  if (!list || container === '') return list;
  const found = row ?? (await containers.find(project, container));
  return found?.bucket?.publicAccess?.ignoreAcls ? withoutPublic(list) : list;
};

/** The account's own list is read only for a caller that has a token but no standing there. */
const allow = async (
  context: Authority,
  use: Use,
  target: Target,
  caller: Caller,
  row?: ContainerRow,
): Promise<void> => {
  // Also for a copy, a link or an import that leads here from another account.
  if (isStranger(caller.principal, target.project) && isSuspended(await context.standingOf(target.project)))
    throw refusalOf(caller.principal);
  await checkLimits(context, use, target, caller, row);
  // In a container that never had versions, the version `null` is only another name for the object.
  if (!row?.versions && caller.action?.includes('ObjectVersion')) {
    const action = caller.action.replace('Version', '');
    await checkLimits(context, use, target, { ...caller, action }, row);
    await checkNotDenied(context, action, target, caller, row);
  }
  if (await policyAllows(context, actionFor(use, caller), target, caller, row)) return;
  const { principal } = caller;
  const isForeign = principal !== undefined && isStranger(principal, target.project);
  const [accountList, idsOnly] = isForeign
    ? await Promise.all([accountListFor(context, target, row), takesIdsOnly(context, target.project)])
    : [undefined, false];
  checkAccess(use, target, { ...caller, idsOnly }, row, accountList);
};

/** Nothing can refuse this caller anything in that container. */
export const isUnrestricted = (caller: Caller, project: string, row: ContainerRow | undefined): boolean =>
  !isUnderPolicy(caller, row) && isOwner(caller.principal, project);

/** What it takes to give an object an expiry. */
export const expiryActions = (row: ContainerRow | undefined): readonly string[] =>
  row?.versions ? ['s3:DeleteObject', 's3:DeleteObjectVersion'] : ['s3:DeleteObject'];

const archiving: readonly string[] = ['s3:PutObject', 's3:DeleteObject'];

/** `authorize` without a turn, for each further thing that a request does. Throws FORBIDDEN, NOT_AUTHENTICATED. */
export const checkAllowed = async (
  context: Authority,
  use: Use,
  target: Target,
  caller: Caller,
  row?: ContainerRow,
): Promise<void> => {
  if (isUnrestricted(caller, target.project, row)) return;
  await allow(context, use, target, caller, row);
  if (use !== 'writeObject' || !isUnderPolicy(caller, row)) return;
  // The old object is copied to the archive, where this bucket's policy does not hold.
  if (row?.archive && archiving.includes(actionFor(use, caller)))
    await checkNotDenied(context, 's3:GetObject', target, caller, row);
  for (const action of caller.expires ? expiryActions(row) : [])
    await allow(context, use, target, { ...caller, action }, row);
};

/** Returns once the caller may, and at its turn where the operator bounds how often. Throws FORBIDDEN, NOT_AUTHENTICATED, RATE_LIMITED. */
export const authorize = async (
  context: Authority & Pick<Context, 'rates'>,
  use: Use,
  target: Target,
  caller: Caller,
  row?: ContainerRow,
): Promise<void> => {
  if (!isUnrestricted(caller, target.project, row)) await checkAllowed(context, use, target, caller, row);
  await context.rates.take(use, target);
};

/** The container, when the caller may use it so. Strangers get the same answer whether it exists or not. */
export const openContainer = async (
  context: Context,
  use: Use,
  target: Target,
  caller: Caller,
): Promise<ContainerRow> => {
  const row = await context.containers.find(target.project, target.container);
  await authorize(context, use, target, caller, row);
  if (!row) throw noContainer(target.container);
  return row;
};

export const placeOf = (
  { project, container, object }: ObjectPath,
  { id, versions, policy, isUnposted, isGuarded, closing, bucket }: ContainerRow,
  asker?: Asker,
): Place => {
  const place: { -readonly [Field in keyof Place]: Place[Field] } = { project, container, id, name: object };
  if (asker) place.asker = asker;
  if (isUnposted) place.isUnposted = isUnposted;
  if (versions !== undefined) place.versions = versions;
  if (policy !== undefined) place.policy = policy;
  if (isGuarded) place.isGuarded = isGuarded;
  if (closing !== null) place.isClosing = true;
  if (bucket?.lock) place.locking = bucket.lock;
  if (bucket?.events) place.rules = bucket.events;
  return place;
};

/** Opens the container of an object. */
export const openPlace = async (
  context: Context,
  use: Use,
  path: ObjectPath & Pick<Target, 'versionId'>,
  caller: Caller,
): Promise<{ readonly place: Place; readonly container: ContainerRow }> => {
  const container = await openContainer(context, use, path, caller);
  return { place: placeOf(path, container, caller.asker), container };
};
