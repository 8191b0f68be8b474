/**
 * Who has access after the restore of a whole cloud. Nothing can keep out those who were removed after the backup, so the result names
 * all that is valid. If there is a newer backup, it first names what has changed until that one.
 */
import { accessNote, someOf } from '../../../../proto/copy-result.ts';
import { asShoalError } from '../../../../proto/error.ts';
import type { SavedRow } from '../../records/port.ts';
import { recordsOf } from '../source/saved-project.ts';
import { type Source, skipDamage } from '../source/source.ts';
import { accessRules, type NameOf, type Right } from './access-rules.ts';

/** By what tells one from another. */
export type Rights = ReadonlyMap<string, Right & { readonly title: string }>;

const namedTables = ['identity.role', 'identity.group', 'network.security_group'];

export const rightsIn = async (saved: AsyncIterable<SavedRow> | Iterable<SavedRow>): Promise<Rights> => {
  const [rows, names] = [[] as SavedRow[], new Map<string, string | undefined>()];
  for await (const each of saved) {
    const { table, sortKey, row } = each;
    if (accessRules[table]) rows.push(each);
    else if (!namedTables.includes(table)) continue;
    const named = row as { readonly name?: string; readonly row?: { readonly name: string } | null };
    names.set(`${table} ${sortKey}`, named.name ?? named.row?.name);
  }
  const nameOf: NameOf = (table, id) => names.get(`${table} ${id}`) || id;
  const rights = new Map<string, Right & { readonly title: string }>();
  for (const each of rows) {
    const { title = '', rightsOf } = accessRules[each.table] ?? {};
    for (const right of rightsOf?.(each, nameOf) ?? [])
      rights.set(JSON.stringify([each.table, each.partitionKey, each.sortKey, right.value ?? right.text]), {
        ...right,
        title,
      });
  }
  return rights;
};

/** A bucket's first row has its settings. One that has lost them is restored as a private one. */
async function* rowsOf(source: Source): AsyncGenerator<SavedRow, void> {
  const entries = await source.entries(undefined, skipDamage);
  yield* recordsOf(entries);
  for (const entry of entries.filter(({ kind }) => kind === 'bucket'))
    for await (const first of entry.read<SavedRow>(skipDamage)) {
      yield first;
      break;
    }
}

const onlyIn = (rights: Rights, others: Rights): string[] =>
  [...rights].flatMap(([key, { text }]) => (others.has(key) ? [] : text));

export const changedRights = (restored: Rights, newer: Rights): string[] => [
  ...onlyIn(restored, newer).map((text) => `Revoked after this backup, and valid again: ${text}`),
  ...onlyIn(newer, restored).map((text) => `Given after this backup, and lost: ${text}`),
];

export const validRights = (rights: Rights): string[] =>
  [
    ...Map.groupBy(
      [...rights.values()].filter(({ isCommon }) => !isCommon),
      ({ title }) => title,
    ),
  ].map(([title, own]) => `${title}: ${someOf(own.map(({ text }) => text))}`);

/** `newest` is the last backup of the same cloud, if that is another. One that cannot be read does not hinder the restore. */
export const accessNotes = async (source: Source, newest: Source | undefined): Promise<string[]> => {
  const { isHandedOver, startedAtMs } = source.manifest;
  // The first site has taken no change since.
  if (isHandedOver && !newest) return [];
  const rights = await rightsIn(rowsOf(source));
  const changes = newest
    ? await rightsIn(rowsOf(newest)).then(
        (newer) => changedRights(rights, newer),
        (error: unknown) => [
          `Cannot compare it with the newer backup ${newest.manifest.id}. ${asShoalError(error).message}`,
        ],
      )
    : [];
  return [
    `All access is as it was at ${new Date(startedAtMs).toISOString()}, passwords and objects' ACLs too. Revoke again what was revoked since.`,
    ...changes,
    ...validRights(rights),
  ].map(accessNote);
};
