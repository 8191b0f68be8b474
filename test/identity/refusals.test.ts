/** Refusals at the API's bounds, and refusals that an old copy must not cause. */
import test from 'ava';
import * as limits from '../../agent/identity/limits.ts';
import { totpCode } from '../../agent/identity/totp.ts';
import { openCalls, roleId } from './calls.ts';
import { oauthClient } from './oauth-client.ts';
import { passwordAuth } from './world.ts';

test('the last record within a bound is taken, and the next is refused', async (t) => {
  const { admin, ann, host, world, userId, projectId } = await openCalls(t);
  const fill = async (name, partition, count, row = {}) => {
    const table = world.tables.registers({ name: `identity.${name}` });
    for (let at = 0; at < count; at++)
      await (table.put
        ? table.put(partition, `x/${at}`, row)
        : table.change(partition, `x/${at}`, () => row));
  };
  const create = `POST users/${userId}/application_credentials`;
  const bounded = (name) => ({
    application_credential: { name, access_rules: [{ service: name, method: 'GET', path: '/' }] },
  });
  await fill('access-rule', userId, limits.credentialsMax - 1);
  await ann(create, bounded('a'));
  await ann.refused(create, /^403 .*access rules/, bounded('b'));
  await fill('application_credential', userId, limits.credentialsMax - 2, { row: {} });
  await ann(create, { application_credential: { name: 'b' } });
  await ann.refused(create, /^403 .*application credentials/, { application_credential: { name: 'c' } });

  await fill('implied', 'all', limits.inferencesMax - (await admin.get('role_inferences')).length - 1);
  await admin(`PUT roles/${roleId('service')}/implies/${roleId('reader')}`);
  await admin.refused(`PUT roles/${roleId('service')}/implies/${roleId('member')}`, /^403 Cannot keep/);

  const client = oauthClient(host, await admin.value('POST OS-OAUTH1/consumers', { consumer: {} }));
  await fill('request token', 'all', limits.oauthRequestsMax - 1, { expiresAtMs: Infinity });
  t.is((await client.request(projectId)).status, 201);
  t.regex((await client.request(projectId)).form, /waiting for authorization/);

  const password = 'p'.repeat(limits.passwordCharsMax);
  await admin.make('user', { name: 'long', password });
  await host.login('long', password);
  await admin.refused('POST auth/tokens', /^401/, passwordAuth('long', `${password}p`));
});

test('a host that has missed a change still lets in whom the records now allow', async (t) => {
  const { admin, world, userId, projectId } = await openCalls(t);
  const [user, other] = [`users/${userId}`, await world.host()];
  const grant = `projects/${projectId}/${user}/roles/${roleId('member')}`;
  const set = (fields) => [`PATCH ${user}`, { user: fields }];
  const needsCode = (multi_factor_auth_enabled) =>
    set({ options: { multi_factor_auth_enabled, multi_factor_auth_rules: [['totp']] } });
  await admin(...set({ default_project_id: projectId }));
  for (const [before, after, scope] of [
    [set({ password: 'old' }), set({ password: 'secret' })],
    [set({ enabled: false }), set({ enabled: true })],
    [needsCode(true), needsCode(false)],
    [[`DELETE ${grant}`], [`PUT ${grant}`]],
    [
      [`DELETE ${grant}`],
      [`PUT ${grant}`],
      { project: { name: 'ann-project', domain: { name: 'Default' } } },
    ],
  ])
    for (const change of [before, after]) {
      world.gossip.air.lossy = change === after;
      await admin(...change);
      other.runtime.aheadMs++;
      const { body } = await other.call('POST', '/v3/auth/tokens', {
        body: passwordAuth('ann', 'secret', scope),
      });
      t.is(body.token?.project?.id === projectId, change === after, JSON.stringify(change));
    }
});

test('one-time codes need a seed of 16 bytes, and only the last seed in use cannot be deleted', async (t) => {
  const { ann, admin, host, userId, said } = await openCalls(t);
  const [user, secret] = [`users/${userId}`, 'A'.repeat(26)];
  const [on, off] = ['enable', 'disable'].map((verb) => `POST ${user}/shoal-totp/${verb}`);
  const totp = { password: 'secret', passcode: totpCode(new Uint8Array(16), host.runtime.stopsAtMs) };
  const add = (type) => ann.make('credential', { type, blob: secret });
  const [note, unused] = [await add('note'), await add('totp')];
  await ann.refused(off, /^409 .*not on/, { totp });
  await ann(`DELETE credentials/${unused}`);
  await ann.refused(on, /^400 .*16 bytes/, { totp: { ...totp, secret: secret.slice(1) } });
  await ann(on, { totp: { ...totp, secret } });
  t.is(said().at(-1), `user.totp_on ${userId}`);
  for (const id of [await add('totp'), note]) await ann(`DELETE credentials/${id}`);
  const { options } = await admin.value(`PATCH ${user}`, { user: { options: { lock_password: true } } });
  t.is(options.multi_factor_auth_rules.join(' '), 'password,totp application_credential oauth1');
  await ann(off, { totp });
  t.deepEqual(
    [said().at(-1), (await ann.get(user)).options],
    [`user.totp_off ${userId}`, { lock_password: true }],
  );
});
