/** Identity's part of a restore: builds the indexes, and drops what names a user, project or role that is gone. */
import type { RestoreDraft } from '../flow/restore-draft.ts';

import { indexOfHolding } from './grants.ts';
import { type Named, nameKey } from './named.ts';
import type { CredentialRow, ProjectRow, TrustRow } from './records.ts';
import { rootKey, rootsOf } from './trusts.ts';

const mark = { given: true };

/** Indexes the records by name and id, and returns those that stay. */
const restoreNamed = <Row extends Named>(
  draft: RestoreDraft,
  kind: string,
  isOrphan: (scope: string) => boolean = () => false,
): Map<string, Row> => {
  const table = `identity.${kind}`;
  const kept = new Map<string, Row>();
  for (const { partitionKey: scope, sortKey: id, row: slot } of draft.list<{ row: Row | null }>(table)) {
    let { row } = slot;
    if (!row || isOrphan(scope)) {
      if (row) draft.note('repaired', kind, row, 'Dropped, because its owner was deleted.');
      draft.set(table, scope, id, undefined);
      continue;
    }
    if (draft.get(`${table}-name`, scope, nameKey(row.name))) {
      draft.note('repaired', kind, row, 'Renamed to its id, because another has the same name.');
      row = { ...row, name: id };
      draft.set(table, scope, id, { ...slot, row });
    }
    draft.set(`${table}-name`, scope, nameKey(row.name), { id, nonce: id });
    draft.set(`${table}-place`, id, '', scope);
    kept.set(id, row);
  }
  return kept;
};

export const restoreIdentity = (draft: RestoreDraft): void => {
  const domains = restoreNamed(draft, 'domain');
  const lacksDomain = (scope: string): boolean => !domains.has(scope);
  const projects = restoreNamed<ProjectRow>(draft, 'project');
  const [users, groups] = [
    restoreNamed(draft, 'user', lacksDomain),
    restoreNamed(draft, 'group', lacksDomain),
  ];
  const roles = restoreNamed(draft, 'role');
  restoreNamed(draft, 'application_credential', (userId) => !users.has(userId));

  for (const { id, domainId, parentId } of projects.values())
    if (parentId !== domainId) draft.set('identity.child', parentId, id, { child: true });

  const known = { domain: domains, project: projects, user: users, group: groups, role: roles };
  for (const { partitionKey, sortKey } of draft.list('identity.grant')) {
    const { index, refersTo } = indexOfHolding(partitionKey, sortKey);
    const gone = refersTo.find(
      ({ kind, id }) => !known[kind].has(id) && !(kind === 'project' && domains.has(id)),
    );
    if (gone) {
      draft.set('identity.grant', partitionKey, sortKey, undefined);
      const id = `${partitionKey} ${sortKey}`;
      draft.note('repaired', 'assignment', { id }, `Dropped, because its ${gone.kind} was deleted.`);
    } else draft.set('identity.grant-on', ...index, mark);
  }

  for (const row of draft.take<CredentialRow>('identity.credential')) {
    if (!users.has(row.userId)) {
      draft.note('repaired', 'credential', row, 'Dropped, because its user was deleted.');
      continue;
    }
    draft.set('identity.credential', row.id, '', row);
    draft.set('identity.credential-of', row.userId, row.id, mark);
  }

  for (const row of draft.take<TrustRow>('identity.trust')) {
    if (!users.has(row.trustorId) || !users.has(row.trusteeId)) {
      draft.note('repaired', 'trust', row, 'Dropped, because one of its users was deleted.');
      continue;
    }
    draft.set('identity.trust', row.id, '', row);
    for (const root of rootsOf(row)) draft.set('identity.trust-on', rootKey(root), row.id, mark);
  }
};
