/** Users turn one-time codes on and off, and the shoal command asks for one. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { parseBase32, totpCode } from '../../agent/identity/totp.ts';
import { connect } from '../../cli/client.ts';
import { errorTable } from '../../proto/error.ts';
import { passcodeNeeded, passcodeWrong } from '../../proto/rest/identity/passcode.ts';
import { run, shoalBin } from '../e2e/cloud.ts';
import { until } from '../until.ts';
import { addMember, itemsOf, openHost, tokenAuth } from './world.ts';

const [secret, otherSecret] = ['GEZDGNBV'.repeat(4), 'MFRGGZDF'.repeat(4)];

const openAnn = async (t) => {
  const opened = await openHost(t);
  const { host, as } = opened;
  const { userId, projectId } = await addMember(opened, 'ann');
  host.runtime.stopsAtMs = Date.now();
  const codeOf = (seed = secret) => totpCode(parseBase32(seed), host.runtime.stopsAtMs);
  const token = await host.login('ann', 'secret', 'ann-project');
  const ann = as(token);
  const turn = async (verb, totp) =>
    (await ann('POST', `/v3/users/${userId}/shoal-totp/${verb}`, { totp: { password: 'secret', ...totp } }))
      .status;
  const logIn = async (passcode?, password = 'secret') => {
    const identity = {
      methods: passcode ? ['password', 'totp'] : ['password'],
      password: { user: { id: userId, password } },
      totp: { user: { id: userId, passcode } },
    };
    const { status, body } = await host.call('POST', '/v3/auth/tokens', { body: { auth: { identity } } });
    return body.error?.message ?? status;
  };
  return {
    ...{ ...opened, userId, projectId, token, ann, codeOf, logIn },
    turnOn: (more = {}) => turn('enable', { secret, passcode: codeOf(more.secret), ...more }),
    turnOff: (more = {}) => turn('disable', { passcode: codeOf(), ...more }),
    seeds: async () => itemsOf((await ann('GET', '/v3/credentials?type=totp')).body.credentials),
  };
};

test('totp: nothing is required until the password and a code confirm the secret', async (t) => {
  const { turnOn, turnOff, logIn, codeOf, seeds, ann, host, token, userId } = await openAnn(t);
  const body = { application_credential: { name: 'job' } };
  const made = (await ann('POST', `/v3/users/${userId}/application_credentials`, body)).body;
  for (const wrong of [{ passcode: codeOf(otherSecret) }, { password: 'wrong' }, { secret: 'GEZDGNBV' }])
    t.is(await turnOn(wrong), 400);
  t.deepEqual([await logIn(), await seeds()], [201, []]);

  t.is(await turnOn(), 204);
  t.is(await logIn(), passcodeNeeded);
  t.is(await logIn(codeOf(otherSecret)), passcodeWrong);
  t.regex(await logIn(codeOf(), 'wrong'), /requires authentication/, 'a stranger learns nothing');
  t.deepEqual([await logIn(codeOf()), await logIn(codeOf())], [201, 201]);
  t.is((await host.call('POST', '/v3/auth/tokens', { body: tokenAuth(token) })).status, 401);
  const { id, secret: proof } = made.application_credential;
  const identity = { methods: ['application_credential'], application_credential: { id, secret: proof } };
  t.is((await host.call('POST', '/v3/auth/tokens', { body: { auth: { identity } } })).status, 201);
  t.is((await ann('DELETE', `/v3/credentials/${(await seeds())[0].id}`)).status, 409);

  for (const wrong of [{ passcode: codeOf(otherSecret) }, { password: 'wrong' }])
    t.is(await turnOff(wrong), 400);
  t.is(await turnOff(), 204);
  t.deepEqual([await logIn(), await seeds()], [201, []]);
});

test('totp: of two secrets that race one wins, and a lost one ends with the next', async (t) => {
  const { turnOn, logIn, codeOf, seeds, asAdmin, userId } = await openAnn(t);
  const statuses = await Promise.all([turnOn(), turnOn({ secret: otherSecret })]);
  t.deepEqual(statuses.toSorted(), [204, 409]);
  const [winner, loser] = statuses[0] === 204 ? [secret, otherSecret] : [otherSecret, secret];
  t.deepEqual([await logIn(codeOf(winner)), await logIn(codeOf(loser))], [201, passcodeWrong]);

  await asAdmin('PATCH', `/v3/users/${userId}`, { user: { options: { multi_factor_auth_enabled: false } } });
  t.is(await turnOn({ secret: loser }), 204);
  t.deepEqual([await logIn(codeOf(loser)), await logIn(codeOf(winner))], [201, passcodeWrong]);
  t.is((await seeds()).length, 1);
});

test("totp: a user cannot turn off or replace an admin's rules", async (t) => {
  const { turnOn, turnOff, logIn, asAdmin, userId } = await openAnn(t);
  await turnOn();
  await asAdmin('PATCH', `/v3/users/${userId}`, { user: { options: { multi_factor_auth_enabled: true } } });
  t.deepEqual(
    [await turnOff(), await turnOn({ secret: otherSecret }), await logIn()],
    [403, 409, passcodeNeeded],
  );
});

test('totp: the shoal command takes OS_PASSCODE, asks in a terminal, and otherwise says what to do', async (t) => {
  const { turnOn, codeOf, host, projectId, userId } = await openAnn(t);
  await turnOn();
  const env = {
    OS_AUTH_URL: `${host.url}/identity/v3`,
    OS_USER_ID: userId,
    OS_PASSWORD: 'secret',
    OS_PROJECT_ID: projectId,
  };
  const words = [shoalBin, 's3-key', 'list'];
  const refused = await run(process.execPath, words, env);
  t.is(refused.status, errorTable.NOT_AUTHENTICATED.exit);
  t.regex(refused.err, /^shoal: Cannot log in: this user must give a one-time code. Set OS_PASSCODE/);
  t.is((await run(process.execPath, words, { ...env, OS_PASSCODE: codeOf() })).status, 0);

  const terminal = spawn('script', ['-qec', [process.execPath, ...words].join(' '), '/dev/null'], {
    env: { ...process.env, ...env },
  });
  const closed = once(terminal, 'close');
  let shown = '';
  terminal.stdout.on('data', (piece) => {
    shown += piece;
  });
  for (const [index, code] of [codeOf(otherSecret), codeOf()].entries()) {
    await until(
      'it asks',
      () => shown.split('One-time code: ').length > index + 1 || terminal.exitCode !== null,
    );
    terminal.stdin.write(`${code}\r`);
  }
  t.is((await closed)[0], 0, shown);
  t.true(shown.includes(passcodeWrong));
});

test('totp: a command logs in once with v3multifactor, and says why it cannot outlive its token', async (t) => {
  const { turnOn, codeOf, host: first, world, projectId, userId } = await openAnn(t);
  await turnOn();
  // Only the command gets short tokens: one would not last through the set-up.
  const host = await world.host({ tokenSeconds: 1 });
  host.runtime.stopsAtMs = first.runtime.stopsAtMs;
  const data = await mkdtemp(join(tmpdir(), 'shoal-totp-'));
  t.teardown(() => rm(data, { recursive: true }));
  const auth = {
    auth_url: `${host.url}/identity`,
    user_id: userId,
    password: 'secret',
    project_id: projectId,
  };
  const shoal = {
    auth_type: 'v3multifactor',
    auth_methods: ['v3password', 'v3totp'],
    auth: { ...auth, passcode: codeOf() },
  };
  await writeFile(join(data, 'clouds.yaml'), JSON.stringify({ clouds: { shoal } }));
  const before = world.events.length;
  const client = await connect({ data });
  const failure = await until('the token is used up', () =>
    connect({ data })
      .then(() => client.identity.call('GET /auth/projects'))
      .then(
        () => false,
        (error) => error,
      ),
  );
  t.regex(failure.message, /a new login needs a new one-time code/);
  t.is(world.events.slice(before).filter(({ action }) => action === 'token.issue').length, 1);
});
