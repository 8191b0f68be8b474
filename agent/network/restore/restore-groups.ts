/** Security groups with their rules. Those that name each other come back in one transaction. */

import { accessNote, revivedNotes } from '../../../proto/copy-result.ts';
import type { CopyHooks } from '../../flow/copy-records.ts';
import { restored } from '../../flow/restoring.ts';
import { rules, securityGroups } from '../model/collections.ts';
import type { RuleRecord, SecurityGroupRecord } from '../records.ts';
import { matchKey } from '../resources/rule-match.ts';
import { defaultKey, defaultName } from '../resources/security-groups.ts';
import type { Transaction } from '../store/port.ts';
import { ruleText } from './access-text.ts';
import { type NetworkRestore, needs } from './saved-network.ts';

const rulesOf = (work: NetworkRestore, groupId: string): RuleRecord[] =>
  work.records.own(rules).filter((rule) => rule.groupId === groupId);

/** Equal for two groups with the same rules. */
const signatureOf = (found: readonly RuleRecord[]): string =>
  found
    .map((rule) => matchKey(rule).replace(rule.groupId, 'self'))
    .sort()
    .join(' ');

/** The original or its copy. A default group that was never changed is also equal to the project's new one. */
const currentGroup = async (work: NetworkRestore, savedId: string): Promise<string | undefined> => {
  const found = await work.records.current(securityGroups, savedId);
  if (found || work.records.saved(securityGroups, savedId)?.name !== defaultName) return found?.id;
  const reader = work.store.reader();
  const id = await reader.get<string>(defaultKey(work.caller.projectId));
  return id && signatureOf(await rules.find(reader, 'group', id)) === signatureOf(rulesOf(work, savedId))
    ? id
    : undefined;
};

/** Resolves with the notes. */
const insertGroup = async (
  work: NetworkRestore,
  tx: Transaction,
  saved: SecurityGroupRecord,
  ids: ReadonlyMap<string, string>,
): Promise<string[]> => {
  const [id, key] = [ids.get(saved.id) as string, defaultKey(work.caller.projectId)];
  if (await securityGroups.get(tx, id)) return [];
  const isSecondDefault = saved.name === defaultName && (await tx.get(key)) !== undefined;
  const name = isSecondDefault ? `${defaultName}-restored` : saved.name;
  if (name === defaultName) tx.set(key, id);
  await work.records.insertParts(tx, securityGroups, [{ ...saved, name }], ids);
  const all = rulesOf(work, saved.id);
  const kept = await work.records.insertParts(tx, rules, all, ids);
  return [
    ...(kept.length < all.length
      ? [accessNote("Its rules that name another project's group are left out.")]
      : []),
    ...revivedNotes('it allows', kept.map(ruleText)),
    ...(isSecondDefault ? [`The project has another default group, so it is named ${name}.`] : []),
  ];
};

/** With the missing groups that its rules name, because those may name it in turn. */
const makeGroups = async (
  work: NetworkRestore,
  first: SecurityGroupRecord,
  notes: string[],
): Promise<string> => {
  const id = await work.restoring.idFor(first.id);
  const ids = new Map([[first.id, id]]);
  const missing = [first];
  for (const group of missing)
    for (const { remoteGroupId: remoteId } of rulesOf(work, group.id)) {
      if (remoteId === null || ids.has(remoteId)) continue;
      const [found, saved] = [
        await currentGroup(work, remoteId),
        work.records.saved(securityGroups, remoteId),
      ];
      if (found) ids.set(remoteId, found);
      else if (saved && missing.push(saved)) ids.set(remoteId, await work.restoring.idFor(remoteId));
    }
  const made = await work.change((tx) =>
    Array.fromAsync(missing, async (saved) => [saved, await insertGroup(work, tx, saved, ids)] as const),
  );
  for (const [saved, own] of made)
    if (saved === first) notes.push(...own);
    else
      await work.restoring.item(securityGroups.noun, saved, async () =>
        restored(ids.get(saved.id) as string, own),
      );
  return id;
};

export const groupHooks = (work: NetworkRestore): CopyHooks<SecurityGroupRecord> => ({
  find: ({ id }) => currentGroup(work, id),
  make: async (saved, notes) => ({ id: await makeGroups(work, saved, notes) }),
});

/** The id of the group that stands for a saved one, which is restored if need be. Undefined for another project's. */
export const groupFor = async (work: NetworkRestore, savedId: string): Promise<string | undefined> => {
  const [found, saved] = [await currentGroup(work, savedId), work.records.saved(securityGroups, savedId)];
  if (found || !saved) return found;
  const { newId } = await work.records.copy(securityGroups, saved, groupHooks(work));
  if (!newId) throw needs(`security group ${saved.name || saved.id}`);
  return newId;
};
