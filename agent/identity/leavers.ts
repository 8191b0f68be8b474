/**
 * A site that follows its successor still has the users of the day on which it left. This takes from them whatever the
 * successor's backup no longer gives them, and gives nothing. Logins through a provider go by the successor's rules.
 */
import { isDeepStrictEqual } from 'node:util';
import { hasCode } from '../../proto/error.ts';
import type { DraftRow, RestoreDraft } from '../flow/restore-draft.ts';
import { removeTrust } from './credential-removal.ts';
import { type Directory, everywhere } from './directory.ts';
import { grantAt, parseActorKey } from './grants.ts';
import type {
  CredentialRow,
  DomainRow,
  MappingRow,
  ProjectRow,
  ProviderRow,
  TrustRow,
  UserRow,
} from './records.ts';

type OwnRow = DraftRow<unknown> & { readonly table: string };

/** `own` are this site's rows as a backup would have them. Safe to repeat. */
export type ForgetLeavers = (own: AsyncIterable<OwnRow>, saved: RestoreDraft) => Promise<void>;

/** What a named record's slot holds. */
const inSlot = <Row>(slot: unknown): Row | undefined =>
  (slot as { row: Row | null } | undefined)?.row ?? undefined;

const followUser = async (directory: Directory, user: UserRow, saved: RestoreDraft): Promise<void> => {
  const { id, domainId } = user;
  const there = inSlot<UserRow>(saved.get('identity.user', domainId, id));
  const domain = saved.list('identity.domain').find(({ sortKey }) => sortKey === domainId);
  const enabled = user.enabled && there?.enabled === true && inSlot<DomainRow>(domain?.row)?.enabled === true;
  // A password that was changed there may have been stolen.
  const { password, generation } = there ?? user;
  if (enabled === user.enabled && password === user.password && generation === user.generation) return;
  // Otherwise the next pass over the directory would enable the user again.
  const adminsWord = there?.disabledHere && { disabledHere: there.disabledHere };
  await directory.changing('user', id, () =>
    directory.users.change(domainId, id, (row) => ({ ...row, enabled, password, generation, ...adminsWord })),
  );
};

/** A project that the backup lacks may be a test's copy, so it stays as it is. */
const followProject = async (directory: Directory, own: OwnRow, there: unknown): Promise<void> => {
  const { partitionKey: domainId, sortKey: id } = own;
  if (!inSlot<ProjectRow>(own.row)?.enabled || inSlot<ProjectRow>(there)?.enabled !== false) return;
  await directory.changing('project', id, () =>
    directory.projects.change(domainId, id, (row) => ({ ...row, enabled: false })),
  );
};

/** Each login gives the roles anew, so taking those away is not enough. */
const followProvider = async (directory: Directory, own: OwnRow, there: unknown): Promise<void> => {
  const next = (there as ProviderRow | undefined) ?? { ...(own.row as ProviderRow), enabled: false };
  if (!isDeepStrictEqual(next, own.row))
    await directory.changing('provider', next.id, () => directory.providers.change(next.id, () => next));
};

const followMapping = async (directory: Directory, own: OwnRow, there: unknown): Promise<void> => {
  if (there === undefined) await directory.mappings.delete(own.sortKey);
  else if (!isDeepStrictEqual(there, own.row))
    await directory.mappings.change(own.sortKey, () => there as MappingRow);
};

const followers: Readonly<Record<string, typeof followProject>> = {
  'identity.project': followProject,
  'identity.identity_provider': followProvider,
  'identity.mapping': followMapping,
};

const withdraw = async (
  directory: Directory,
  { table, partitionKey, sortKey, row }: OwnRow,
): Promise<void> => {
  if (table === 'identity.grant') {
    const grant = grantAt(parseActorKey(partitionKey), sortKey);
    await directory.changing('holdings', partitionKey, () =>
      grant
        ? directory.grants.take(grant)
        : directory.grants.leave(partitionKey, sortKey.split('/')[1] ?? ''),
    );
  } else if (table === 'identity.application_credential')
    await directory.changing('application', `${partitionKey}/${sortKey}`, () =>
      directory.applications.delete(partitionKey, sortKey),
    );
  else if (table === 'identity.credential' && (row as CredentialRow).type === 'ec2')
    await directory.changing('credential', (row as CredentialRow).id, () =>
      directory.credentials.delete(row as CredentialRow),
    );
  else if (table === 'identity.trust') await removeTrust({ directory }, row as TrustRow);
  else if (table === 'identity.implied') {
    const [priorId = '', impliedId = ''] = sortKey.split('/');
    await directory.changing('inferences', everywhere, () => directory.rules.remove(priorId, impliedId));
  }
};

export const forgetLeavers = async (
  directory: Directory,
  ...[own, saved]: Parameters<ForgetLeavers>
): Promise<void> => {
  const unlessGone = (error: unknown): void => {
    if (!hasCode(error, 'NOT_FOUND')) throw error;
  };
  for await (const each of own) {
    const { table, partitionKey, sortKey, row } = each;
    const there = saved.get(table, partitionKey, sortKey);
    const user = table === 'identity.user' && inSlot<UserRow>(row);
    const follow = followers[table];
    if (user) await followUser(directory, user, saved).catch(unlessGone);
    else if (follow) await follow(directory, each, there).catch(unlessGone);
    else if (table === 'identity.application_credential' ? !inSlot(there) : there === undefined)
      await withdraw(directory, each).catch(unlessGone);
  }
};
