/** A change of a source says who gains and loses access, and what has ended stays ended. */
import test from 'ava';
import { callbackPath } from '../../../proto/rest/identity/federation.ts';
import { client, startProvider } from './provider.ts';
import { openSite, providerPath } from './site.ts';
import { openAdding } from './terminal.ts';

const open = async (t) => {
  const site = await openSite(t);
  const next = await startProvider([site.host.url + callbackPath('sso')]);
  t.teardown(next.stop);
  const adding = await openAdding(t, site.host);
  const add = async ({ issuer }, ...more) => {
    const options = ['--issuer', issuer, '--client-id', 'shoal', '--no-test-login', ...more];
    return (await adding(options, client.client_secret)).err;
  };
  const logIn = async (provider, sub, preferred_username, email?) =>
    site.bearing(
      await provider.sign({ sub, preferred_username, email, email_verified: true, groups: ['devs'] }),
    );
  const enable = ({ user }, enabled) => site.must('PATCH', `/v3/users/${user.id}`, { user: { enabled } });
  return { ...site, first: site.provider, next, add, logIn, enable };
};

test.serial('a grant replaces the roles of its group on its project, and the others are named', async (t) => {
  const { first, add, logIn, enter, must } = await open(t);
  await must('POST', '/v3/projects', { project: { name: 'lab' } });
  await add(first, '--grant', 'devs=member@lab');
  const { token } = await logIn(first, 'a1', 'alice');
  const said = await add(first, '--grant', 'devs=reader@web', '--groups-claim', 'teams');
  t.regex(said, /^Group devs loses member on web, and with it alice\nGroup devs gains reader on web, and/);
  t.regex(said, /1 user loses the roles of group devs at their next login, .*: alice\n/);
  t.regex(said, /Group devs keeps member on lab/);
  t.deepEqual(
    (await enter(token)).body.token.roles.map(({ name }) => name),
    ['reader'],
  );
  t.notRegex(await add(first, '--grant', 'devs=reader@web', '--groups-claim', 'teams'), /loses|gains/);
});

test.serial('a new issuer names the users that it replaces, and lets no disabled one in', async (t) => {
  const { first, next, add, logIn, enable, enter, must, oidc, domain_id } = await open(t);
  const [alice, late] = [await logIn(first, 'a1', 'alice'), await logIn(first, 'l1', 'late')];
  await logIn(first, 'b1', 'bob');
  const kim = await logIn(first, 'k1', 'kim', 'kim@example.org');
  await enable(kim, false);
  const said = await add(next);
  t.regex(
    said,
    /^3 users lose .* the issuer changes: alice, bob, late\n.*\nDisabled users stay out, .*: kim\n/,
  );
  await enable(late, false);
  for (const person of [
    ['k1', 'other'],
    ['x', 'KIM'],
    ['x', 'other', 'kim@example.org'],
    ['x', 'late'],
  ])
    t.is((await logIn(next, ...person)).status, 401, String(person));
  await enable(kim, true);
  const again = await logIn(next, 'k2', 'kim');
  t.is(again.user.name, 'kim');
  t.not(again.user.id, kim.user.id);

  await enable(again, false);
  await enable(await logIn(next, 'b1', 'robert'), false);
  t.regex(await add(first), /^2 users gain their former roles again, .*: alice, bob\n/);
  t.is((await logIn(first, 'k1', 'kim')).status, 401);
  t.is((await logIn(first, 'b1', 'bob')).status, 401);
  t.is((await enter(alice.token)).status, 404);
  const back = await logIn(first, 'a1', 'alice');
  t.is(back.user.id, alice.user.id);

  await enable(back, false);
  await must('DELETE', providerPath);
  const identity_provider = { enabled: true, domain_id, oidc: { ...oidc, issuer: next.issuer } };
  await must('PUT', providerPath, { identity_provider });
  await must('PUT', `${providerPath}/protocols/openid`, { protocol: { mapping_id: 'sso' } });
  t.is((await logIn(next, 'a1', 'renamed')).status, 401);
  t.is((await logIn(next, 'n1', 'newcomer')).status, 201);
});

test.serial(
  'credentials end for good with their issuer or their source, and not with another change',
  async (t) => {
    const { first, next, add, logIn, enable, enter, must, host, oidc, domain_id, project } = await open(t);
    const addAgain = async () => {
      await must('PUT', providerPath, { identity_provider: { enabled: true, domain_id, oidc } });
      await must('PUT', `${providerPath}/protocols/openid`, { protocol: { mapping_id: 'sso' } });
    };
    /** Whether alice's application credential and S3 key work after `change` and a new login. */
    const outlast = async (name, change) => {
      const alice = await logIn(first, 'a1', 'alice');
      const { token } = await enter(alice.token);
      const post = async (path, body) =>
        Object.values(
          (await host.call('POST', `/v3/users/${alice.user.id}/${path}`, { token, body })).body,
        )[0];
      const { id, secret } = await post('application_credentials', { application_credential: { name } });
      const { access } = await post('credentials/OS-EC2', { tenant_id: project.id });
      await change(alice);
      t.is((await logIn(first, 'a1', 'alice')).status, 201);
      const identity = { methods: ['application_credential'], application_credential: { id, secret } };
      const { status } = await host.call('POST', '/v3/auth/tokens', { body: { auth: { identity } } });
      return [status === 201, Boolean(await host.identity.ec2Secret(access).catch(() => false))];
    };
    t.deepEqual(await outlast('label', () => add(first, '--label', 'Corp')), [true, true]);
    t.deepEqual(await outlast('removal', () => must('DELETE', providerPath).then(addAgain)), [false, false]);
    const thereAndBack = async (alice) => {
      await enable(alice, false);
      await add(next);
      await add(first);
      await enable(alice, true);
    };
    t.deepEqual(await outlast('issuer', thereAndBack), [false, false]);
  },
);
