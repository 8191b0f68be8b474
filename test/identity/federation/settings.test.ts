/** A provider's fields and protocols, what a login shows of them, and the user that it makes. */
import test from 'ava';
import { protocolsMax } from '../../../agent/identity/limits.ts';
import { callbackPath } from '../../../proto/rest/identity/federation.ts';
import { openCalls, sorted } from '../calls.ts';
import { visit } from './provider.ts';
import { dashboard, loginPath, openSite } from './site.ts';

const all = 'OS-FEDERATION/identity_providers';
const open = async (t) => openSite(t, await openCalls(t));

test('a provider starts disabled in a domain of its own, and a change keeps its other fields', async (t) => {
  const { admin, url, said } = await open(t);
  const at = `${all}/p`;
  said();
  const row = await admin.value(`PUT ${at}`, { identity_provider: {} });
  const { id: domain_id, description } = await admin.get(`domains/${row.domain_id}`);
  t.regex(description, /Identity Provider: p$/);
  const links = { self: url(at), protocols: url(`${at}/protocols`) };
  t.deepEqual(row, {
    id: 'p',
    domain_id,
    enabled: false,
    description: null,
    remote_ids: [],
    authorization_ttl: null,
    links,
  });
  for (const query of ['id=p', 'enabled=false'])
    await admin.lists(`${all}?${query}`, 'identity_providers', [row]);
  await admin.refused(`POST ${at}/protocols/a/auth`, /^403 .*is disabled/);
  for (const fields of [
    { description: 'd' },
    { remote_ids: ['r'] },
    { authorization_ttl: 5 },
    { enabled: true },
  ])
    t.deepEqual(await admin.value(`PATCH ${at}`, { identity_provider: fields }), Object.assign(row, fields));
  await admin.refused(`POST ${at}/protocols/a/auth`, /^403 .*no OpenID Connect settings/);

  const body = { protocol: { mapping_id: 'sso' } };
  for (let count = 0; count < protocolsMax; count++) await admin(`PUT ${at}/protocols/${count}`, body);
  for (const [id, why] of Object.entries({
    0: /^409 .*federation_protocol - Duplicate/,
    more: /^400 .*at most/,
    'a~': /^400 The id/,
  }))
    await admin.refused(`PUT ${at}/protocols/${id}`, why, body);
  await admin(`PATCH ${at}/protocols/0`, body);
  for (let count = 1; count < protocolsMax; count++) await admin(`DELETE ${at}/protocols/${count}`);
  await admin.lists(`${at}/protocols`, 'protocols', [
    { id: '0', mapping_id: 'sso', links: { self: url(`${at}/protocols/0`), identity_provider: url(at) } },
  ]);
  await admin(`DELETE ${at}`);
  const events = said();
  for (const event of ['create p', 'update p', 'delete p'])
    t.true(events.includes(`identity_provider.${event}`));
  for (const event of ['create p 0', 'update p 0', 'delete p 1'])
    t.true(events.includes(`protocol.${event}`));
  for (const line of [`GET ${at}`, `POST ${at}/protocols/a/auth`])
    await admin.refused(line, /^404 .*identity_provider: p/);
});

test('a provider or mapping that cannot work is refused, and leaves no domain', async (t) => {
  const { admin, oidc, rules } = await open(t);
  const domain_id = await admin.make('domain', { name: 'corp' });
  await admin(`PUT domains/${domain_id}/config`, { config: { identity: { driver: 'ldap' } } });
  for (const [id, identity_provider, why] of [
    ['sso', {}, /^409 .*identity_provider - Duplicate/],
    ['p', { domain_id }, /^400 .*from a directory/],
    ['p', { domain_id: 'x' }, /^404 .*domain: x/],
    ['p', { oidc: { ...oidc, client_secret: 'wrong' } }, /^400 .*refuses the client/],
  ])
    await admin.refused(`PUT ${all}/${id}`, why, { identity_provider });
  t.is((await admin.get('domains')).length, 3);
  const flawed = [{ ...rules[0], local: [{ groups: 'x' }] }];
  for (const [verb, id, mapping, why] of [
    ['PUT', 'a~', { rules }, /^400 The id/],
    ['PUT', 'a', { rules: flawed }, /^400 Cannot use rule 1 /],
    ['PUT', 'a', { rules, id: 'b' }, /^400 .*`id`/],
    ['PATCH', 'sso', { rules, id: 'b' }, /^400 .*`id`/],
  ])
    await admin.refused(`${verb} OS-FEDERATION/mappings/${id}`, why, { mapping });
});

test('the choices prefer the protocol openid, and WebSSO needs a protocol that only one provider has', async (t) => {
  const { admin, oidc, host } = await open(t);
  await admin(`PUT ${all}/two`, {
    identity_provider: { enabled: true, description: 'Staff', remote_ids: [oidc.issuer], oidc },
  });
  const sso = { provider_id: 'sso', protocol_id: 'openid', label: 'sso' };
  t.deepEqual(await admin.get('auth/OS-FEDERATION/choices'), [sso]);
  for (const protocol_id of ['mapped', 'openid']) {
    await admin(`PUT ${all}/two/protocols/${protocol_id}`, { protocol: { mapping_id: 'sso' } });
    t.deepEqual(await admin.get('auth/OS-FEDERATION/choices'), [
      sso,
      { provider_id: 'two', protocol_id, label: 'Staff' },
    ]);
  }
  for (const [end, why] of Object.entries({
    openid: /^400 Several/,
    x: /^404 .*protocol: x/,
    mapped: /^400 .*origin in the query/,
    'mapped?origin=x': /^401 x is not a trusted/,
  }))
    await admin.refused(`GET auth/OS-FEDERATION/websso/${end}`, why);
  const start = await host.call('GET', `${loginPath}/websso?${new URLSearchParams({ origin: dashboard })}`);
  const cookie = start.headers.get('set-cookie').split(';')[0];
  const { headers } = await fetch(await visit(start.headers.get('location'), 'a1'), { headers: { cookie } });
  t.like(Object.fromEntries(headers), {
    'cache-control': 'no-store',
    'referrer-policy': 'no-referrer',
    'content-type': 'text/html; charset=utf-8',
  });
  t.regex(headers.get('set-cookie'), /Max-Age=0/);
  const { url } = (await host.call('POST', `${loginPath}/browser`, { body: { port: 4000 } })).body;
  const state = new URL(url).searchParams.get('state');
  const back = await fetch(`${host.url}${callbackPath('sso')}?state=${state}`, { redirect: 'manual' });
  t.regex(back.headers.get('location'), /^http:\/\/127.0.0.1:4000\/\?state=4000/);
});

test("a user follows the provider's name and address, as far as they are given and free", async (t) => {
  const { admin, provider, bearing, world } = await open(t);
  const logIn = async (claims) =>
    bearing(await provider.sign({ sub: 's', groups: ['x'], email_verified: true, ...claims }));
  await logIn({ sub: 'other', preferred_username: 'taken' });
  for (const [preferred_username, email, expected] of [
    [undefined, 'a@x', 's a@x'],
    [' a\nb ', undefined, 'a?b a@x'],
    [undefined, 'b@x', 'a?b b@x'],
    ['taken', 'c@x', 'a?b c@x'],
    ['n'.repeat(300), 'c@x', `${'n'.repeat(240)} c@x`],
  ]) {
    const user = await admin.get(`users/${(await logIn({ preferred_username, email })).user.id}`);
    t.is(`${user.name} ${user.email}`, expected);
  }
  t.deepEqual(
    world.events.flatMap(({ action, detail }) =>
      action === 'user.create' && detail.provider ? detail.name : [],
    ),
    ['taken', 's'],
  );
  t.regex((await logIn({ groups: undefined })).message, /Claims sent: aud, email_verified, exp, iss, sub$/);
  t.regex((await logIn({ sub: '' })).message, /names no user/);
  await admin(`PUT ${all}/sso/protocols/mapped`, { protocol: { mapping_id: 'sso' } });
  const headers = { authorization: `bearer  ${await provider.sign({ sub: 's', groups: ['x'] })}` };
  const { user } = (
    await (await world.host()).call('POST', `/v3/${all}/sso/protocols/mapped/auth`, { headers })
  ).body.token;
  t.deepEqual(user['OS-FEDERATION'], {
    identity_provider: { id: 'sso' },
    protocol: { id: 'mapped' },
    groups: [],
  });
  await admin(`PATCH users/${user.id}`, {
    user: { options: { multi_factor_auth_enabled: true, multi_factor_auth_rules: [['totp']] } },
  });
  t.is((await logIn({})).status, 401);
});

test('a login gives only projects with valid names, and takes only what a login gave', async (t) => {
  const { admin, provider, logIn, group, role, project, domain_id, world, oidc } = await open(t);
  const local = [{ projects: [{ name: '{0}', roles: [{ name: 'reader' }] }], group_ids: '{0}' }];
  const rules = [{ remote: [{ type: 'groups' }], local }];
  await admin('PATCH OS-FEDERATION/mappings/sso', { mapping: { rules } });
  const logInWith = async (...groups) => {
    [provider.people.a1.groups, world.events.length] = [groups, 0];
    return (await logIn('a1')).user;
  };
  const user = await logInWith(group.id, 'x'.repeat(64), 'y'.repeat(65), ' z');
  t.deepEqual(user['OS-FEDERATION'].groups, [{ id: group.id }]);
  t.deepEqual(sorted(await admin.get(`projects?domain_id=${domain_id}`)), [group.id, 'x'.repeat(64)]);
  for (const path of [
    `groups/${group.id}/users/${user.id}`,
    `projects/${project.id}/users/${user.id}/roles/${role.id}`,
  ])
    await admin(`PUT ${path}`);
  await logInWith('kept', 'old');
  await logInWith('kept', 'OLD', 'new');
  t.deepEqual(
    world.events.slice(0, -1).map(({ action, detail }) => [action, detail]),
    [
      ['project.create', { name: 'new' }],
      ['role.gain', { user: 'a1', roles: ['reader on project new'], cause: 'named by the provider' }],
      [
        'role.lose',
        { user: 'a1', roles: ['reader on project old'], cause: 'no longer named by the provider' },
      ],
    ],
  );

  const trial = { provider_id: 'sso', oidc, rules, port: 4000 };
  const { url, attempt } = await admin.value('POST shoal-oidc-test', trial);
  provider.people.a1.groups = ['lab'];
  const { claims, ...shown } = await admin.value('POST shoal-oidc-test', {
    ...trial,
    answer: { attempt, response: (await visit(url, 'a1')).search },
  });
  t.deepEqual([shown, claims], [{ name: 'a1', groups: ['lab'], roles: ['reader@lab'] }, claims.toSorted()]);
});
