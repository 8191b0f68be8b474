/**
 * What becomes of a provider's users when it gets another issuer or client, or is added again. A user is its issuer and
 * subject, so people then arrive as new users. Those whom an admin has disabled are recognized, and stay out.
 *
 * Old users are not handed to the new issuer: an equal name or subject there may be someone else's.
 */
import type { OidcChanges, OidcSettings } from '../../../proto/rest/identity/federation.ts';
import { mapLimit } from '../../base/map-limit.ts';
import { removeEndedCredentials } from '../credential-removal.ts';
import type { Directory } from '../directory.ts';
import { badRequest } from '../error.ts';
import { readsMax, shutOutMax } from '../limits.ts';
import { nameKey } from '../named.ts';
import type { ProviderRow, ShutOut, UserRow } from '../records.ts';
import type { Mapped } from './mapping.ts';
import { idsOf, isPredecessor, nameOf, suffixOf, type Visitor } from './shadow-user.ts';

/** A provider that is not saved yet has no `oidc`. */
type Before = Pick<ProviderRow, 'id' | 'domainId' | 'oidc' | 'shutOut'>;

interface Succession {
  readonly losing: readonly UserRow[];
  /** They are the new issuer's from an earlier time, also those who are disabled. */
  readonly returning: readonly UserRow[];
  readonly disabled: readonly UserRow[];
}

/** Some providers give each client other subjects. */
export const isSuccession = ({ oidc }: Before, next: OidcSettings): boolean =>
  oidc?.issuer !== next.issuer || oidc.client_id !== next.client_id;

const planSuccession = async (
  directory: Directory,
  { id, domainId, oidc, shutOut = [] }: Before,
  next: OidcSettings,
): Promise<Succession> => {
  const users = await directory.users.list(domainId, {
    rowsMax: Infinity,
    matches: ({ federated, source }) => federated !== undefined && source?.id === id,
  });
  const usersAt = (issuer: string | undefined): UserRow[] =>
    users.filter((user) => user.federated?.issuer === issuer && oidc?.issuer !== next.issuer);
  const kept = new Set(shutOut.map((one) => one.id));
  // A user that was disabled after it had been replaced says nothing about the person.
  const counts = (user: UserRow): boolean =>
    !oidc || user.federated?.issuer === oidc.issuer || kept.has(user.id);
  return {
    losing: usersAt(oidc?.issuer).filter(({ enabled }) => enabled),
    returning: usersAt(next.issuer),
    disabled: users.filter((user) => !user.enabled && counts(user)),
  };
};

const noteOf = ({ id, name, federated, extra: { email } }: UserRow): ShutOut => ({
  id,
  issuer: federated?.issuer ?? '',
  name: name.replace(suffixOf(id), ''),
  ...(typeof email === 'string' && { email }),
});

const isSame = (a: string | undefined, b: string | undefined): boolean =>
  a !== undefined && b !== undefined && nameKey(a) === nameKey(b);

export const previewSuccession = async (
  directory: Directory,
  before: Before,
  next: OidcSettings,
): Promise<OidcChanges> => {
  if (!isSuccession(before, next)) return { losing: [], returning: [], disabled: [] };
  const { losing, returning, disabled } = await planSuccession(directory, before, next);
  const namesOf = (users: readonly UserRow[]): string[] => users.map((user) => noteOf(user).name).sort();
  const out = new Set(namesOf(disabled));
  return {
    losing: namesOf(losing),
    returning: namesOf(returning.filter(({ enabled }) => enabled)).filter((name) => !out.has(name)),
    disabled: [...out],
  };
};

/** Call it before the provider is saved, with the result as its `shutOut`. Throws BAD_REQUEST. */
export const prepareSuccession = async (
  directory: Directory,
  before: Before,
  next: OidcSettings,
): Promise<ShutOut[]> => {
  const { returning, disabled } = await planSuccession(directory, before, next);
  if (disabled.length > shutOutMax)
    throw badRequest(
      `The provider was not saved. It can keep ${shutOutMax} disabled users out, and has ${disabled.length}. Delete those that the provider no longer lets in.`,
    );
  const notes = disabled.map(noteOf);
  const isOut = ({ name, email }: ShutOut): boolean =>
    notes.some((note) => isSame(note.name, name) || isSame(note.email, email));
  // The tokens and credentials that ended with the issuer stay ended. Someone who was disabled since stays out.
  const revived = (row: UserRow): UserRow => ({
    ...row,
    enabled: row.enabled && !isOut(noteOf(row)),
    generation: row.generation + 1,
  });
  await removeEndedCredentials(directory, returning);
  await mapLimit(returning, readsMax, ({ id, domainId }) =>
    directory.changing('user', id, () => directory.users.change(domainId, id, revived)),
  );
  return notes;
};

/** Whether someone has the subject of a former user that is still disabled, or at a first login its name or address. */
export const isShutOut = async (
  directory: Directory,
  visitor: Visitor,
  mapped: Mapped,
  isFirstLogin: boolean,
): Promise<boolean> => {
  const { domainId, shutOut = [] } = visitor.provider;
  const name = nameOf(visitor, mapped);
  const namesake = isFirstLogin && (await directory.users.find(domainId, name));
  if (namesake && isPredecessor(namesake, visitor) && !namesake.enabled) return true;
  const issuers = new Set(shutOut.map(({ issuer }) => issuer));
  const formerIds = [...issuers].flatMap((issuer) => idsOf(visitor, issuer));
  const alike = shutOut.filter(
    (note) =>
      formerIds.includes(note.id) ||
      (isFirstLogin && (isSame(note.name, name) || isSame(note.email, mapped.email))),
  );
  const users = await mapLimit(alike, readsMax, ({ id }) => directory.users.get(domainId, id));
  return users.some((user) => user?.enabled === false);
};
