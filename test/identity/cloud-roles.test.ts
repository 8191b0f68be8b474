/** Where the cloud-wide roles count. test/authority/ checks what they open. */
import test from 'ava';
import { isAdmin, staffRoleOf } from '../../agent/http/port.ts';
import { builtInId } from '../../agent/identity/built-in.ts';
import { everywhere, openDirectory } from '../../agent/identity/directory.ts';
import { adminProjectId, staffRoleIds } from '../../proto/rest/identity/staff-roles.ts';
import { fakeRuntime } from '../fake/http.ts';
import { addMember, itemsOf, openHost, openWorld, passwordAuth } from './world.ts';

const directoryOf = (world) =>
  openDirectory({ runtime: fakeRuntime(), tables: world.tables, gossip: world.gossip.join('other') });

const tokenFor = async (host, body) => {
  const { headers } = await host.call('POST', '/v3/auth/tokens', { body });
  return headers.get('x-subject-token');
};

test('the staff roles count on the project admin and on the system, and not through a trust', async (t) => {
  const opened = await openHost(t);
  const { host, as, asAdmin } = opened;
  const { userId, projectId, roleId } = await addMember(opened, 'ann', 'operator');
  const grant = (on, role = roleId) => asAdmin('PUT', `/v3/${on}/users/${userId}/roles/${role}`);
  const roleOn = async (scope) =>
    staffRoleOf(await host.identity.authenticate(await tokenFor(host, passwordAuth('ann', 'secret', scope))));
  await grant('domains/default');
  await grant('system', staffRoleIds.auditor);
  await grant(`projects/${adminProjectId}`);
  t.is(await roleOn({ project: { id: projectId } }), undefined);
  t.is(await roleOn({ domain: { id: 'default' } }), undefined);
  t.is(await roleOn({ system: { all: true } }), 'auditor');
  t.is(await roleOn({ project: { id: adminProjectId } }), 'operator');

  const wrapper = (await asAdmin('POST', '/v3/roles', { role: { name: 'on-call' } })).body.role.id;
  await asAdmin('PUT', `/v3/roles/${wrapper}/implies/${roleId}`);
  await grant(`projects/${adminProjectId}`, wrapper);
  const parties = { trustor_user_id: userId, trustee_user_id: (await addMember(opened, 'bob')).userId };
  const { body } = await as(await host.login('ann', 'secret', 'admin'))('POST', '/v3/OS-TRUST/trusts', {
    trust: { ...parties, impersonation: true, project_id: adminProjectId, roles: [{ id: wrapper }] },
  });
  const lent = await tokenFor(
    host,
    passwordAuth('bob', 'secret', { 'OS-TRUST:trust': { id: body.trust.id } }),
  );
  t.is(staffRoleOf(await host.identity.authenticate(lent)), undefined);
});

test('a trust may lend the role operator on an ordinary project, but not on the project admin', async (t) => {
  const opened = await openHost(t);
  const { userId, projectId, roleId } = await addMember(opened, 'ann', 'operator');
  await opened.asAdmin('PUT', `/v3/projects/${adminProjectId}/users/${userId}/roles/${roleId}`);
  const asAnn = opened.as(await opened.host.login('ann', 'secret', 'admin'));
  const trust = {
    trustor_user_id: userId,
    trustee_user_id: userId,
    impersonation: false,
    roles: [{ id: roleId }],
  };
  const lendOn = async (id) =>
    (await asAnn('POST', '/v3/OS-TRUST/trusts', { trust: { ...trust, project_id: id } })).status;
  t.deepEqual([await lendOn(adminProjectId), await lendOn(projectId)], [403, 201]);
});

test('a fork takes over no staff role, and admin only as member', async (t) => {
  const opened = await openHost(t);
  const { host, asAdmin } = opened;
  const { userId, roleId } = await addMember(opened, 'ann', 'auditor');
  await asAdmin('PUT', `/v3/projects/${adminProjectId}/users/${userId}/roles/${roleId}`);
  const id = 'f'.repeat(32);
  await host.identity.ownProjects.create({ id, name: 'fork', membersOf: adminProjectId });
  const { body } = await asAdmin('GET', `/v3/role_assignments?scope.project.id=${id}&include_names=true`);
  t.deepEqual(
    itemsOf(body.role_assignments).map(({ user, role }) => [user.name, role.name]),
    [['admin', 'member']],
  );
});

test('a role that is taken in the original goes in its forks too, unless another stands for it', async (t) => {
  const opened = await openHost(t);
  const { host, asAdmin } = opened;
  const { userId, projectId, roleId } = await addMember(opened, 'ann');
  const [id, otherId, adminId] = ['f'.repeat(32), 'e'.repeat(32), builtInId('role admin')];
  const grant = (method, on, role) => asAdmin(method, `/v3/projects/${on}/users/${userId}/roles/${role}`);
  await grant('PUT', projectId, adminId);
  await host.identity.ownProjects.create({ id, name: 'fork', membersOf: projectId });
  await host.identity.ownProjects.create({ id: otherId, name: 'other', membersOf: adminProjectId });
  await grant('PUT', otherId, roleId);
  await asAdmin('PATCH', `/v3/projects/${id}`, { project: { name: 'renamed' } });
  await grant('DELETE', projectId, roleId);
  const token = await host.login('ann', 'secret', 'renamed');
  await t.notThrowsAsync(host.identity.authenticate(token));
  await grant('DELETE', projectId, adminId);
  await t.throwsAsync(host.identity.authenticate(token));
  t.truthy(await host.login('ann', 'secret', 'other'));
});

test("a cloud's own role named operator keeps its name and gains nothing", async (t) => {
  const world = openWorld(t);
  const own = { id: 'a'.repeat(32), name: 'Operator', description: null, extra: {} };
  await directoryOf(world).roles.create(everywhere, own);
  const opened = await openHost(t, {}, world.tables);
  const { host, asAdmin } = opened;
  const { userId, roleId } = await addMember(opened, 'ann', 'operator');
  t.is(roleId, own.id);
  await asAdmin('PUT', `/v3/projects/${adminProjectId}/users/${userId}/roles/${roleId}`);
  t.is(staffRoleOf(await host.identity.authenticate(await host.login('ann', 'secret', 'admin'))), undefined);
  t.is((await asAdmin('GET', `/v3/roles/${staffRoleIds.operator}`)).body.role.name, 'shoal-operator');
});

test('an upgrade adds the staff roles, and none that was deleted', async (t) => {
  const world = openWorld(t);
  await world.tables.registers({ name: 'identity.bootstrap' }).change('done', '', () => ({ version: 2 }));
  await world.host();
  const names = (await directoryOf(world).roles.list(everywhere)).map(({ name }) => name);
  t.deepEqual(names.sort(), ['auditor', 'operator']);
});

test("the default domain's admin neither appoints staff nor changes them", async (t) => {
  const opened = await openHost(t);
  const { host, as, asAdmin } = opened;
  const [boss, ann] = [await addMember(opened, 'boss'), await addMember(opened, 'ann')];
  await asAdmin('PUT', `/v3/domains/default/users/${boss.userId}/roles/${builtInId('role admin')}`);
  const asBoss = as(await tokenFor(host, passwordAuth('boss', 'secret', { domain: { id: 'default' } })));
  const grant = `users/${ann.userId}/roles/${staffRoleIds.auditor}`;
  for (const path of [
    `projects/${adminProjectId}/${grant}`,
    `system/${grant}`,
    `OS-INHERIT/domains/default/${grant}/inherited_to_projects`,
    `OS-INHERIT/projects/default/${grant}/inherited_to_projects`,
  ])
    t.is((await asBoss('PUT', `/v3/${path}`)).status, 403, path);
  const change = async () =>
    (await asBoss('PATCH', `/v3/users/${ann.userId}`, { user: { description: 'x' } })).status;
  t.is(await change(), 200);
  await asAdmin('PUT', `/v3/projects/${adminProjectId}/${grant}`);
  t.is(await change(), 403);
});

test('limitAdmin holds for tokens, application credentials, trusts and S3 keys, and in a namesake of admin', async (t) => {
  const opened = await openHost(t);
  const { world, host, as, asAdmin, admin } = opened;
  const { userId, projectId, roleId } = await addMember(opened, 'ann', 'admin');
  const token = await host.login('ann', 'secret', 'ann-project');
  const make = async (path, body) => Object.values((await as(token)('POST', `/v3/${path}`, body)).body)[0];
  const { id, secret } = await make(`users/${userId}/application_credentials`, {
    application_credential: { name: 'x' },
  });
  const { access } = await make(`users/${userId}/credentials/OS-EC2`, { tenant_id: projectId });
  const parties = { trustor_user_id: userId, trustee_user_id: userId, impersonation: false };
  const trust = await make('OS-TRUST/trusts', {
    trust: { ...parties, project_id: projectId, roles: [{ id: roleId }] },
  });
  await asAdmin('PATCH', `/v3/projects/${adminProjectId}`, { project: { name: 'first' } });
  await asAdmin('PATCH', `/v3/projects/${projectId}`, { project: { name: 'admin' } });
  const identity = { methods: ['application_credential'], application_credential: { id, secret } };
  const tokens = [
    token,
    await tokenFor(host, { auth: { identity } }),
    await tokenFor(host, passwordAuth('ann', 'secret', { 'OS-TRUST:trust': { id: trust.id } })),
  ];
  const powers = async ({ identity }) =>
    [
      ...(await Promise.all(tokens.map(identity.authenticate))),
      (await identity.ec2Secret(access)).principal,
    ].map(isAdmin);
  t.deepEqual(await powers(host), [true, true, true, true]);
  const limited = await world.host({ limitAdmin: true });
  t.deepEqual(await powers(limited), [false, false, false, false]);
  t.true(isAdmin(await limited.identity.authenticate(admin)));
  const shown = await limited.call('GET', '/v3/auth/tokens', {
    token,
    headers: { 'x-subject-token': token },
  });
  t.false(shown.body.token.is_admin_project);
});

test('limitAdmin does not lock the last admin out', async (t) => {
  const opened = await openHost(t);
  const { world, host, asAdmin, admin } = opened;
  const check = async (token, more = {}) =>
    host.identity.checkAdminLimit({ ...(await host.identity.authenticate(token)), ...more });
  await addMember(opened, 'ann', 'admin');
  const ann = await host.login('ann', 'secret', 'ann-project');
  await t.throwsAsync(check(ann), { message: /would end your own access/ });
  const path = `/v3/projects/${adminProjectId}`;
  await asAdmin('PATCH', path, { project: { name: 'first' } });
  await t.throwsAsync(check(admin), { message: /have the name "admin"/ });
  await asAdmin('PATCH', path, { project: { name: 'admin' } });
  await t.notThrowsAsync(check(admin));

  const limited = await world.host({ limitAdmin: true });
  const status = async (method, project?) =>
    (await limited.call(method, path, { token: admin, body: project && { project } })).status;
  t.is(await status('PATCH', { name: 'first' }), 409);
  t.is(await status('PATCH', { enabled: false }), 409);
  t.is(await status('DELETE'), 409);
  t.is(await status('PATCH', { description: 'x' }), 200);

  const [user] = itemsOf((await asAdmin('GET', '/v3/users?name=admin')).body.users);
  await asAdmin('DELETE', `/v3/users/${user.id}`);
  const socket = { scope: { kind: 'system' }, methods: ['admin-socket'] };
  await t.throwsAsync(check(ann, socket), { message: /reset-password/ });
});

test('a restored project gives a cloud-wide role only to those who still have it', async (t) => {
  const opened = await openHost(t);
  const { host, asAdmin } = opened;
  const [ann, bob] = [await addMember(opened, 'ann', 'admin'), await addMember(opened, 'bob', 'reader')];
  const id = 'a'.repeat(32);
  const project = {
    id,
    name: 'old',
    enabled: true,
    tags: [],
    extra: {},
    domainId: 'default',
    parentId: 'default',
  };
  const saved = [ann, bob].map(({ userId }) => ({
    partitionKey: userId,
    sortKey: `project/${id}/${ann.roleId}`,
    row: {},
  }));
  const { notes } = await host.identity.revival.revive(project, saved, null);
  t.regex(notes.at(-1), /no longer have \(1\)/);
  const rolesOf = async ({ userId }) =>
    itemsOf((await asAdmin('GET', `/v3/projects/${id}/users/${userId}/roles`)).body.roles).map(
      ({ name }) => name,
    );
  t.deepEqual([await rolesOf(ann), await rolesOf(bob)], [['admin'], ['member']]);
});

test('nobody puts a project below a copy, which would keep it from being deleted', async (t) => {
  const opened = await openHost(t);
  const { host, as, asAdmin } = opened;
  const { userId, projectId, roleId } = await addMember(opened, 'ann', 'manager');
  await asAdmin('PUT', `/v3/domains/default/users/${userId}/roles/${roleId}`);
  const asManager = as(await tokenFor(host, passwordAuth('ann', 'secret', { domain: { id: 'default' } })));
  const below = async (name, copy) => {
    const id = name.repeat(32);
    await host.identity.ownProjects.create({ id, name, ...copy });
    const project = { name: `${name}2`, parent_id: id };
    for (const call of [asManager, asAdmin])
      t.is((await call('POST', '/v3/projects', { project })).status, 403);
    await host.identity.ownProjects.remove(id);
  };
  await below('a', { membersOf: projectId });
  await below('b', { membersOf: adminProjectId });
  await below('c', { originalId: projectId });
});
