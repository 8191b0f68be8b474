/** The rows behind the records: what a deletion leaves, what a restore rebuilds, and what a follower drops. */
import test from 'ava';
import { repairRecords } from '../../agent/flow/repair-records.ts';
import { RestoreDraft } from '../../agent/flow/restore-draft.ts';
import { grants, identityKinds, projects } from '../../agent/identity/kinds.ts';
import { identityRepairs } from '../../agent/identity/restore-records.ts';
import { fakeTables } from '../fake/tables.ts';
import { openCalls, roleId } from './calls.ts';
import { hookedTables, sharedTables } from './hooked-tables.ts';

const keyOf = ({ table, partitionKey, sortKey }) => `${table} ${partitionKey} ${sortKey}`;
const keysOf = (rows) => rows.map(keyOf).sort();
const member = roleId('member');

/** The domain `far` has one record of each kind, tied to Ann and her project. */
const open = async (t) => {
  const [inner, written] = [sharedTables(fakeTables()), new Map()];
  const tables = hookedTables(inner, (call) => {
    if (/put|change/.test(call.verb) && !/bootstrap|departure|deleted/.test(call.table))
      written.set(keyOf(call), call);
  });
  const read = async (at) => ({
    ...at,
    row: await inner.rows({ name: at.table }).get(at.partitionKey, at.sortKey),
  });
  const rows = async () => (await Promise.all(written.values().map(read))).filter(({ row }) => row);
  const calls = await openCalls(t, {}, tables);
  const { admin, ann, userId, projectId, logIn, host } = calls;
  const local = await admin.make('group', { name: 'local' });
  const before = await rows();
  const domain_id = await admin.make('domain', { name: 'far' });
  const make = (kind, more = {}) => admin.make(kind, { name: 'x', domain_id, ...more });
  const [top, group, role] = [await make('project'), await make('group'), await make('role')];
  const user = await make('user', { password: 'p' });
  await make('project', { name: 'low', parent_id: top, options: { immutable: true } });
  for (const path of [
    ...[`projects/${top}`, `projects/${domain_id}`, `domains/${domain_id}`].map(
      (on) => `${on}/users/${userId}`,
    ),
    `projects/${projectId}/users/${user}`,
    `system/groups/${group}`,
  ])
    await admin(`PUT ${path}/roles/${member}`);
  await admin(`PUT OS-INHERIT/domains/default/users/${user}/roles/${member}/inherited_to_projects`);
  for (const path of [
    `groups/${group}/users/${userId}`,
    `groups/${local}/users/${user}`,
    `roles/${role}/implies/${member}`,
  ])
    await admin(`PUT ${path}`);
  const identity = { methods: ['password'], password: { user: { id: user, password: 'p' } } };
  const asUser = await logIn({ auth: { identity, scope: { project: { id: projectId } } } });
  await asUser(`POST users/${user}/application_credentials`, { application_credential: { name: 'x' } });
  const { access } = await asUser.value(`POST users/${user}/credentials/OS-EC2`, { tenant_id: projectId });
  const seed = await asUser.make('credential', { type: 'totp', blob: 'A' });
  for (const [caller, trustor_user_id, trustee_user_id] of [
    [asUser, user, userId],
    [ann, userId, user],
  ])
    await caller('POST OS-TRUST/trusts', {
      trust: { trustor_user_id, trustee_user_id, impersonation: false },
    });
  const draftOf = (some) => {
    const draft = new RestoreDraft(host.runtime);
    for (const { table, partitionKey, sortKey, row } of some) draft.set(table, partitionKey, sortKey, row);
    return draft;
  };
  const restore = async (some) => {
    const draft = draftOf(some.filter((one) => identityKinds.some(({ table }) => table === one.table)));
    await repairRecords(draft, identityKinds, identityRepairs(draft));
    return draft;
  };
  return { ...calls, rows, before, domain_id, user, group, access, seed, draftOf, restore };
};

test('deleting a domain leaves no row of it, and takes no other', async (t) => {
  const { admin, rows, before, domain_id } = await open(t);
  await admin(`PUT domains/${domain_id}/config`, { config: { identity: { driver: 'sql' } } });
  const full = await rows();
  await admin.refused(`DELETE domains/${domain_id}`, /^403/);
  t.deepEqual(await rows(), full);
  await admin(`PATCH domains/${domain_id}`, { domain: { enabled: false, name: 'renamed' } });
  await admin(`DELETE domains/${domain_id}`);
  t.deepEqual(keysOf(await rows()), keysOf(before));
});

test('a restore builds the same indexes as the API did', async (t) => {
  const { rows, restore } = await open(t);
  const all = (await rows()).filter(({ table }) => table !== 'identity.implied');
  const spoiled = { table: 'identity.user', partitionKey: 'default', sortKey: 'x', row: { row: null } };
  const draft = await restore([...all, spoiled]);
  const built = draft.tableNames().flatMap((table) => draft.list(table).map((one) => ({ table, ...one })));
  const byKey = (some) =>
    Object.fromEntries(some.map((one) => [keyOf(one), one.row.nonce ? one.row.id : one.row]));
  t.deepEqual([byKey(built), draft.notes], [byKey(all), []]);
  const owners = ['project/p1/r', 'domain/d/r', 'member/g'].map((sortKey) => grants.ownerOf({ sortKey }));
  t.deepEqual([...owners, projects.ownerOf({ sortKey: 'p2' })], ['p1', undefined, undefined, 'p2']);
});

test('a restore drops what has lost its owner, and renames the second of two namesakes', async (t) => {
  const { rows, restore, domain_id, user } = await open(t);
  const all = await rows();
  const { notes } = await restore(all.filter(({ sortKey }) => sortKey !== domain_id));
  t.deepEqual(
    [...new Set(notes.map(({ type, text }) => text.replace('Dropped, because', `${type}:`)))].sort(),
    [
      'application_credential: its owner was deleted.',
      ...['domain', 'group', 'project', 'user'].map((kind) => `assignment: its ${kind} was deleted.`),
      'credential: its user was deleted.',
      'group: its owner was deleted.',
      'trust: one of its users was deleted.',
      'user: its owner was deleted.',
    ],
  );
  const first = all.find(({ table, sortKey }) => table === 'identity.user' && sortKey === user);
  const draft = await restore([
    ...all,
    { ...first, sortKey: 'twin', row: { row: { ...first.row.row, id: 'twin', name: 'X' } } },
  ]);
  t.like(draft.notes, [
    { kind: 'repaired', id: 'twin', text: 'Renamed to its id, because another has the same name.' },
  ]);
  t.is(draft.get('identity.user', domain_id, 'twin').row.name, 'twin');
});

test("a follower keeps what its successor's backup has, and loses every other role, key and trust", async (t) => {
  const { rows, before, host, admin, draftOf, user, access, seed, domain_id } = await open(t);
  const all = await rows();
  const follow = (some) => host.identity.forgetLeavers(all, draftOf(some));
  await follow(all);
  t.deepEqual(await rows(), all);
  t.truthy(await host.identity.ec2Secret(access));
  await follow(all.filter(({ table }) => table !== 'identity.credential'));
  t.falsy(await host.identity.ec2Secret(access));
  await follow(all.filter(({ sortKey }) => sortKey !== domain_id));
  t.false((await admin.get(`users/${user}`)).enabled);
  await follow(before);
  const powers = (some) => keysOf(some).filter((key) => /grant|trust|application|implied/.test(key));
  t.deepEqual(powers(await rows()), powers(before));
  await admin.get(`credentials/${seed}`);
});
