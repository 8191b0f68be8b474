/** A whole tenant in its own domain: what its manager does, and where the fence is. */
import test from 'ava';
import { builtInId } from '../../agent/identity/built-in.ts';
import { itemsOf, type Json, openHost, passwordAuth } from './world.ts';

const names = (list: Json | undefined): string[] =>
  itemsOf(list)
    .map(({ name }) => String(name))
    .sort();

const openTenant = async (t: Parameters<typeof openHost>[0], role: string) => {
  const opened = await openHost(t);
  const { asAdmin, host, as } = opened;
  const made = async (path: string, one: string, body: object) =>
    String((await asAdmin('POST', `/v3/${path}`, { [one]: body })).body[one]?.id);
  const domainId = await made('domains', 'domain', { name: 'tenant' });
  const bossId = await made('users', 'user', { name: 'boss', password: 'secret', domain_id: domainId });
  const roles = itemsOf((await asAdmin('GET', '/v3/roles')).body.roles);
  const roleId = (name: string) => String(roles.find((one) => one.name === name)?.id);
  await asAdmin('PUT', `/v3/domains/${domainId}/users/${bossId}/roles/${roleId(role)}`);
  const login = await host.call('POST', '/v3/auth/tokens', {
    body: {
      auth: {
        identity: {
          methods: ['password'],
          password: { user: { name: 'boss', domain: { id: domainId }, password: 'secret' } },
        },
        scope: { domain: { id: domainId } },
      },
    },
  });
  const boss = as(login.headers.get('x-subject-token') ?? '');
  return { ...opened, domainId, bossId, roleId, boss, made };
};

for (const role of ['manager', 'admin'])
  test(`domain ${role}: runs its domain, and sees nothing of others`, async (t) => {
    const { boss, domainId, roleId, asAdmin, made } = await openTenant(t, role);
    const foreignProject = await made('projects', 'project', { name: 'foreign' });
    const foreignUser = await made('users', 'user', { name: 'stranger' });

    const project = await boss('POST', '/v3/projects', { project: { name: 'reef' } });
    t.is(project.status, 201);
    t.is(String(project.body.project?.domain_id), domainId, 'the domain of the token is meant');
    const user = await boss('POST', '/v3/users', { user: { name: 'ann', password: 'x' } });
    t.is(String(user.body.user?.domain_id), domainId);
    const group = await boss('POST', '/v3/groups', { group: { name: 'divers' } });
    const [projectId, userId, groupId] = [project.body.project?.id, user.body.user?.id, group.body.group?.id];
    t.is((await boss('PUT', `/v3/groups/${groupId}/users/${userId}`)).status, 204);
    const grant = (id: string, on = `projects/${projectId}`) =>
      boss('PUT', `/v3/${on}/users/${userId}/roles/${id}`);
    t.is((await grant(roleId('member'))).status, 204);
    t.is((await grant(roleId('member'), `domains/${domainId}`)).status, 204);
    t.is((await grant(roleId('admin'))).status, 403, 'admin of a project is the cloud’s to old clients');
    t.is((await grant(roleId('service'))).status, 403);
    t.is((await grant(roleId('member'), 'system')).status, 403);

    t.deepEqual(names((await boss('GET', '/v3/projects')).body.projects), ['reef']);
    t.deepEqual(names((await boss('GET', '/v3/users')).body.users), ['ann', 'boss']);
    t.deepEqual(names((await boss('GET', '/v3/groups')).body.groups), ['divers']);
    t.deepEqual(names((await boss('GET', '/v3/domains')).body.domains), ['tenant']);
    t.deepEqual(names((await boss('GET', `/v3/users/${userId}/groups`)).body.groups), ['divers']);
    const given = itemsOf<Json>((await boss('GET', '/v3/role_assignments')).body.role_assignments);
    t.is(given.length, 3);
    t.true(names((await boss('GET', '/v3/roles')).body.roles).includes('member'));

    // A cloud's admin may join what lies in two domains.
    await asAdmin('PUT', `/v3/groups/${groupId}/users/${foreignUser}`);
    await asAdmin('PUT', `/v3/projects/${foreignProject}/users/${userId}/roles/${roleId('member')}`);
    t.deepEqual(names((await boss('GET', `/v3/groups/${groupId}/users`)).body.users), ['ann']);
    t.deepEqual(names((await boss('GET', `/v3/users/${userId}/projects`)).body.projects), ['reef']);
    t.is(itemsOf((await asAdmin('GET', `/v3/groups/${groupId}/users`)).body.users).length, 2);

    t.is((await boss('GET', '/v3/users?domain_id=default')).status, 403);
    t.is((await boss('GET', `/v3/users/${foreignUser}`)).status, 403);
    t.is((await boss('GET', '/v3/users/missing')).status, 403, 'not even whether it is there');
    t.is((await boss('PATCH', `/v3/users/${foreignUser}`, { user: { password: 'mine' } })).status, 403);
    t.is((await boss('PUT', `/v3/groups/${groupId}/users/${foreignUser}`)).status, 403);
    t.is((await boss('POST', '/v3/users', { user: { name: 'x', domain_id: 'default' } })).status, 403);
    t.is((await boss('POST', '/v3/domains', { domain: { name: 'x' } })).status, 403);
    t.is((await boss('PATCH', `/v3/domains/${domainId}`, { domain: { enabled: false } })).status, 403);
    t.is((await boss('POST', '/v3/roles', { role: { name: 'x' } })).status, 403);
    t.is((await boss('GET', '/v3/services')).status, 403);

    t.is((await boss('DELETE', `/v3/users/${userId}`)).status, 204);
    t.is((await boss('DELETE', `/v3/groups/${groupId}`)).status, 204);
    t.is((await boss('DELETE', `/v3/projects/${projectId}`)).status, 204);
    t.is((await asAdmin('GET', `/v3/projects/${projectId}`)).status, 404);
  });

test('domain reader: looks at its domain and changes nothing', async (t) => {
  const { boss, domainId, bossId } = await openTenant(t, 'reader');
  t.deepEqual(names((await boss('GET', '/v3/users')).body.users), ['boss']);
  t.is((await boss('GET', `/v3/domains/${domainId}`)).status, 200);
  t.is((await boss('POST', '/v3/users', { user: { name: 'x' } })).status, 403);
  t.is((await boss('PATCH', `/v3/users/${bossId}`, { user: { enabled: false } })).status, 403);
});

test('system reader: sees all and changes nothing; a token of the system administers all', async (t) => {
  const { asAdmin, host, as, roleId, made } = await openTenant(t, 'reader');
  const id = await made('users', 'user', { name: 'auditor', password: 'secret' });
  const login = async () => {
    const answer = await host.call('POST', '/v3/auth/tokens', {
      body: {
        auth: {
          identity: {
            methods: ['password'],
            password: { user: { name: 'auditor', domain: { id: 'default' }, password: 'secret' } },
          },
          scope: { system: { all: true } },
        },
      },
    });
    return as(answer.headers.get('x-subject-token') ?? '');
  };
  await asAdmin('PUT', `/v3/system/users/${id}/roles/${roleId('reader')}`);
  const reader = await login();
  t.deepEqual(names((await reader('GET', '/v3/domains')).body.domains), ['Default', 'tenant']);
  t.is((await reader('GET', '/v3/services')).status, 200);
  t.is((await reader('GET', '/v3/role_assignments')).status, 200);
  t.is((await reader('POST', '/v3/domains', { domain: { name: 'x' } })).status, 403);
  await asAdmin('PUT', `/v3/system/users/${id}/roles/${roleId('admin')}`);
  const admin = await login();
  t.is((await admin('POST', '/v3/domains', { domain: { name: 'x' } })).status, 201);
});

for (const role of ['manager', 'admin'])
  test(`domain ${role}: cannot climb through a user, group, trust or role that reaches further`, async (t) => {
    const { boss, asAdmin, as, host, made, roleId, domainId, bossId } = await openTenant(t, role);
    const create = (kind: string, name: string) => made(`${kind}s`, kind, { name, domain_id: domainId });
    const [own, foreign] = [
      await create('project', 'own'),
      await made('projects', 'project', { name: 'far' }),
    ];
    const status = async (method: string, path: string, body?: unknown) =>
      (await boss(method, `/v3/${path}`, body)).status;
    const setPassword = (id: string) => status('PATCH', `users/${id}`, { user: { password: 'mine' } });
    const disable = (id: string) => status('PATCH', `users/${id}`, { user: { enabled: false } });
    const wrapper = await create('role', 'wrapper');
    await asAdmin('PUT', `/v3/roles/${wrapper}/implies/${roleId('ResellerAdmin')}`);

    const holdings = [
      ['within', `projects/${own}`, roleId('member')],
      [role === 'admin' ? 'within' : 'beyond', `domains/${domainId}`, roleId('admin')],
      ['beyond', `projects/${foreign}`, roleId('member')],
      ['beyond', 'domains/default', roleId('reader')],
      ['cloud', `projects/${own}`, roleId('admin')],
      ['cloud', `projects/${own}`, roleId('service')],
      ['cloud', `projects/${own}`, wrapper],
      ['cloud', 'system', roleId('reader')],
      ['cloud', `OS-INHERIT/domains/${domainId}`, `${roleId('admin')}/inherited_to_projects`],
    ];
    for (const [index, [reach, place, held]] of holdings.entries()) {
      const [user, groupUser] = [await create('user', `u${index}`), await create('user', `m${index}`)];
      const group = await create('group', `g${index}`);
      for (const actor of [`users/${user}`, `groups/${group}`])
        t.is((await asAdmin('PUT', `/v3/${place}/${actor}/roles/${held}`)).status, 204);
      await asAdmin('PUT', `/v3/groups/${group}/users/${groupUser}`);
      const takeovers = [
        await setPassword(user),
        await setPassword(groupUser),
        await status('PUT', `groups/${group}/users/${user}`),
      ];
      t.deepEqual(takeovers, reach === 'within' ? [200, 200, 204] : [403, 403, 403], `holding ${index}`);
      const removals = [
        await disable(user),
        await status('DELETE', `groups/${group}/users/${groupUser}`),
        await status('DELETE', `groups/${group}`),
        await status('DELETE', `users/${user}`),
      ];
      t.deepEqual(
        removals,
        reach === 'cloud' ? [403, 403, 403, 403] : [200, 204, 204, 204],
        `holding ${index}`,
      );
    }

    const trustee = await create('user', 'trustee');
    const trust = { trustee_user_id: trustee, impersonation: false, roles: [{ name: 'admin' }] };
    const lent = await asAdmin('POST', '/v3/OS-TRUST/trusts', {
      trust: { ...trust, trustor_user_id: builtInId('user admin'), project_id: builtInId('project admin') },
    });
    t.is(lent.status, 201);
    t.is(await setPassword(trustee), 403);

    for (const given of [roleId('admin'), roleId('ResellerAdmin'), wrapper]) {
      t.is(await status('PUT', `projects/${own}/users/${bossId}/roles/${given}`), 403);
      const inherited = `OS-INHERIT/domains/${domainId}/users/${bossId}/roles/${given}/inherited_to_projects`;
      t.is(await status('PUT', inherited), 403);
    }
    const namesake = await create('role', 'admin');
    for (const given of [namesake, roleId('member')])
      t.is(await status('PUT', `projects/${own}/users/${bossId}/roles/${given}`), 204);
    const identity = { methods: ['password'], password: { user: { id: bossId, password: 'secret' } } };
    const tokenOn = async (id: string) => {
      const body = { auth: { identity, scope: { project: { id } } } };
      return (await host.call('POST', '/v3/auth/tokens', { body })).headers.get('x-subject-token') ?? '';
    };
    t.is((await as(await tokenOn(own))('GET', '/v3/services')).status, 403, "a domain's role named admin");
    await asAdmin('PUT', `/v3/projects/${domainId}/users/${bossId}/roles/${roleId('admin')}`);
    t.is((await as(await tokenOn(domainId))('GET', '/v3/services')).status, 403, 'the domain as a project');

    t.is(await status('PATCH', `projects/${domainId}`, { project: { name: 'mine' } }), 403);
  });

test('a manager of the default domain neither enters nor changes the admin project and its admin', async (t) => {
  const { asAdmin, as, host, made, roleId } = await openTenant(t, 'reader');
  const id = await made('users', 'user', { name: 'clerk', password: 'secret' });
  await asAdmin('PUT', `/v3/domains/default/users/${id}/roles/${roleId('manager')}`);
  const body = passwordAuth('clerk', 'secret', { domain: { id: 'default' } });
  const clerk = as(
    (await host.call('POST', '/v3/auth/tokens', { body })).headers.get('x-subject-token') ?? '',
  );
  const [project, grant] = [
    `/v3/projects/${builtInId('project admin')}`,
    `users/${id}/roles/${roleId('member')}`,
  ];
  t.is((await clerk('PUT', `/v3/domains/default/${grant}`)).status, 204);
  t.is((await clerk('PUT', `${project}/${grant}`)).status, 403);
  t.is((await clerk('PUT', `/v3/OS-INHERIT/domains/default/${grant}/inherited_to_projects`)).status, 403);
  t.is((await clerk('PATCH', project, { project: { enabled: false } })).status, 403);
  t.is(
    (await clerk('PATCH', `/v3/users/${builtInId('user admin')}`, { user: { password: 'x' } })).status,
    403,
  );
});
